/**
 * A process that writes to a replica in a file until it is killed: `deno run replica_writer.ts <file>`. Each entry of
 * the log increments a counter and appends to a list. After each commit it prints the end of the log.
 */
import type { Effect } from "../../core/effects/effect.ts";
import { ByteWriter } from "../../core/lib/bytes.ts";
import { entry as entryCodec } from "../../core/effects/entry_codec.ts";
import type { Entry } from "../../core/effects/log_entry.ts";
import type { ReplicaState } from "../../core/effects/replica_datastore.ts";
import { TestPosition } from "./log_position.ts";
import type { Args } from "./resp_client.ts";
import { SimClock } from "./sim_clock.ts";
import { TestReplica } from "./replica.ts";

const EPOCH = 5;

/** The element that an entry appends. It is long enough for the file to store it only once. */
export function elementAt(position: number): string {
  return `element ${position}`.padEnd(40, ".");
}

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

function saveEntry({ replica }: TestReplica, position: number, effects: readonly Effect[]): Uint8Array {
  const entry: Entry = {
    id: { epoch: EPOCH, position },
    timestamp: position,
    effects,
    operations: effects,
    isRepliedEarly: false,
    request: { origin: 1, number: position },
    isRetry: false,
    reply: new Uint8Array(0),
  };
  const out = new ByteWriter();
  entryCodec.write(entry, out);
  replica.saveEntry(position, out.bytes, 0, out.length);
  return out.bytes.slice(0, out.length);
}

/** Runs all writes, and then adds their entries behind the position `end`, as a follower does. Returns the entries. */
export function logWrites(test: TestReplica, end: number, writes: readonly Args[]): Uint8Array[] {
  if (end === 0) test.replica.saveState(stateAt(0));
  return writes.map((args) => test.execute(args)).map(({ effects }, i) => saveEntry(test, end + 1 + i, effects));
}

function write(path: string): void {
  const test = new TestReplica(new SimClock(), path);
  const { replica, engine } = test;
  let end = endOf(test);
  if (end === 0) replica.saveState(stateAt(0));
  for (;;) {
    for (let i = 0; i < 1 + end % 20; i++) {
      const writes = [["INCR", "count"], ["RPUSH", "list", elementAt(++end)]];
      saveEntry(test, end, writes.flatMap((args) => test.execute(args).effects));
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
