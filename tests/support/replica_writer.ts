/**
 * A process that writes to a replica in a file until it is killed: `deno run replica_writer.ts <file>`. Each entry of
 * the log increments a counter and appends to a list. After each commit it prints the end of the log.
 */
import { ByteWriter } from "../../core/lib/bytes.ts";
import { entry as entryCodec } from "../../core/effects/entry_codec.ts";
import type { Entry } from "../../core/effects/log_entry.ts";
import type { ReplicaState } from "../../core/effects/replica_datastore.ts";
import { TestPosition } from "./log_position.ts";
import { SimClock } from "./sim_clock.ts";
import { TestReplica } from "./replica.ts";

const EPOCH = 5;

export function endOf({ replica }: TestReplica): number {
  const stored = replica.load(new TestPosition());
  return stored === undefined ? 0 : stored.after + stored.entries.length;
}

function stateAt(end: number): ReplicaState {
  return {
    promised: end,
    candidateFor: -1,
    knowsPromises: true,
    canVote: true,
    isConsistent: true,
    isCopying: false,
    lateEntries: 0,
    epochs: [{ epoch: EPOCH, start: 0, isDegraded: false }],
    base: { version: [], timestamp: 0 },
  };
}

function write(path: string): void {
  const test = new TestReplica(new SimClock(), path);
  const { replica, engine } = test;
  const out = new ByteWriter();
  let end = endOf(test);
  if (end === 0) replica.saveState(stateAt(0));
  for (;;) {
    for (let i = 0; i < 1 + end % 20; i++) {
      const effects = [...test.execute(["INCR", "count"]).effects, ...test.execute(["RPUSH", "list", end]).effects];
      end++;
      const entry: Entry = {
        id: { epoch: EPOCH, position: end },
        timestamp: end,
        effects,
        operations: effects,
        isRepliedEarly: false,
        request: { origin: 1, number: end },
        isRetry: false,
        reply: new Uint8Array(0),
      };
      out.clear();
      entryCodec.write(entry, out);
      replica.saveEntry(end, out.bytes, 0, out.length);
    }
    // Sometimes the log is shortened, as when its memory is full.
    if (end % 7 === 0) {
      replica.saveState(stateAt(end));
      replica.trimEntries(Math.max(0, end - 50), end);
    }
    engine.commit();
    console.log(end);
  }
}

if (import.meta.main) write(Deno.args[0]!);
