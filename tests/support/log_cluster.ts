/** Replicas that share a log. Their engines, and the links between them, need 1 ms each. */
import { decode, encode } from "../../core/lib/bytes.ts";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { type ClientCommand, CommandKind, EffectKind } from "../../core/effects/effect.ts";
import { EffectList } from "../../core/effects/effect_list.ts";
import { SeededRandom } from "../../core/system/random.ts";
import type { ReplicaDatastore } from "../../core/effects/replica_datastore.ts";
import { Reply, ReplyKind } from "../../core/pipeline/reply.ts";
import { SLOW_MOVES } from "../../core/replication/cluster/log_sizes.ts";
import { RunningLogs } from "../../core/replication/running/running_logs.ts";
import type { KeyNames } from "../../core/replication/log/key_names.ts";
import { SimClock } from "./sim_clock.ts";
import { noConditions } from "./no_conditions.ts";

/** For engines that never have keys. */
export const noKeys: KeyNames = {
  scan: () => ({ keys: [], cursor: undefined }),
  existsCommand() {
    throw new Error("there is no key");
  },
};

const FULL = encode("full");
const REPLY = Reply.of(encode("+OK\r\n"));
const HEARTBEAT_MS = 1000;
const DELAY_MS = 1;

/** The message types that were sent, with their senders, are in `sent`. */
export class LogCluster implements Disposable {
  readonly clock = new SimClock();
  readonly nodes: readonly RunningLogs[];
  readonly replicaSet;
  /** How many more writes of clients the datastore of each node takes. */
  readonly room: number[] = new Array(8).fill(Infinity);
  /** How long a datastore takes for the next commands of clients. */
  executeMs = DELAY_MS;
  /** How long the datastore of each node takes to apply entries. */
  readonly applyMs: number[] = new Array(8).fill(DELAY_MS);
  /** The delay of messages to and from each node, ms. With Infinity, they are lost. */
  readonly delays: number[] = new Array(8).fill(DELAY_MS);
  /** The state of each node's disk. */
  readonly disks = Array.from({ length: 8 }, () => ({ failure: undefined, writes: 0, waitedMs: 0, syncMs: 0 }));
  readonly replies: string[] = [];
  readonly sent: string[] = [];

  constructor(size: number) {
    const ids = Array.from({ length: size }, (_, id) => id);
    this.replicaSet = { id: 1, replicas: ids, datacenter: 0, remote: [] };
    this.nodes = ids.map((id) => this.#createNode(id));
    for (const id of ids) this.nodes[id]!.start(id, ids.filter((peer) => peer !== id), [this.replicaSet]);
    for (const a of ids) for (const b of ids) if (a !== b) this.nodes[a]!.input.opened(b);
    for (let i = 0; i < 10 * HEARTBEAT_MS; i++) this.clock.advance(1);
  }
  #createNode(id: number): RunningLogs {
    const later = (run: () => void) => void this.clock.after(DELAY_MS, run);
    const deliver = (to: number, run: () => void) => {
      const ms = Math.max(this.delays[id]!, this.delays[to]!);
      if (ms < Infinity) this.clock.after(ms, run);
    };
    const effects = EffectList.of([
      {
        kind: EffectKind.Overwrite,
        bytes: encode("SET"),
        database: 0,
        keys: ["k"],
        elements: [],
        readsOtherKeys: false,
      },
    ]);
    const engine: ReplicaDatastore = {
      execute: ({ kind }, task) =>
        void this.clock.after(this.executeMs, () => {
          if (kind !== CommandKind.Write) return task.executed(REPLY, new EffectList());
          if (this.room[id]!-- > 0) task.executed(REPLY, effects);
          else task.executed(new Reply().set(FULL, 0, FULL.length, ReplyKind.Error), new EffectList());
        }),
      read: (_command, task) => later(() => task.executed(REPLY, new EffectList())),
      apply: (_effects, task) => void this.clock.after(this.applyMs[id]!, () => task.applied(false)),
      copyKeys: (_keys, task) => later(() => task.copied([], undefined)),
      copyNext: (_cursor, _count, task) => later(() => task.copied([], undefined)),
      clear: (task) => later(() => task.applied(false)),
      load: () => undefined,
      saveState: () => {},
      saveEntry: () => {},
      trimEntries: () => {},
    };
    return new RunningLogs({
      clock: this.clock,
      tick: { schedule: (item) => void this.clock.after(0, () => item.flush()) },
      random: new SeededRandom(id + 1),
      links: {
        send: (to, replicaSet, message) => {
          this.sent.push(`${id} ${message.type}`);
          deliver(to, () => this.nodes[to]!.input.receive(id, replicaSet, structuredClone(message)));
        },
        sendPause: (to, ms) => deliver(to, () => this.nodes[to]!.input.onPause(id, ms)),
        sendHeartbeat: (to, heartbeat) => deliver(to, () => this.nodes[to]!.input.onHeartbeat(id, heartbeat)),
        unsentBytes: () => 0,
        unsentBulkBytes: () => 0,
        sentBytes: () => 0,
      },
      datastore: { isServing: true, restarts: 0, disk: this.disks[id] },
      datastoreOf: () => engine,
      timings: {
        primaryTimeout: 10 * HEARTBEAT_MS,
        heartbeatInterval: HEARTBEAT_MS,
        electionTimeout: 50,
        requestTimeout: 50 * HEARTBEAT_MS,
        readWait: HEARTBEAT_MS,
        outageWait: 20 * HEARTBEAT_MS,
      },
      sizes: {
        log: 2 ** 20,
        keyNames: 1000,
        conflicts: 100_000,
        step: 2 ** 20,
        portion: 2 ** 16,
        inFlight: 2 ** 18,
        value: 2 ** 14,
        moves: SLOW_MOVES,
      },
      keys: noKeys,
      protocol: {
        isError: () => false,
        isFull: () => true,
        lateForm: (effect) => effect,
        keysOf: () => [],
        conditions: noConditions,
      },
    });
  }
  get primary(): number {
    return this.nodes[0]!.table.primaryOf(this.replicaSet.id)!;
  }

  /** Sends `count` commands at once. Returns how long they take, ms. */
  call(node: number, kind: CommandKind, level: Consistency, count = 1): number {
    const bytes = encode("command");
    const command: ClientCommand = {
      kind,
      bytes,
      start: 0,
      end: bytes.length,
      database: 0,
      replyFormat: 0,
      awaited: [],
      watched: undefined,
    };
    this.replies.length = 0;
    const replied = (reply: Uint8Array) => void this.replies.push(decode(reply));
    const failed = ({ text }: { text: string }) => {
      throw new Error(text);
    };
    for (let i = 0; i < count; i++) this.nodes[node]!.submit(this.replicaSet.id, command, level, { replied, failed });
    let ms = 0;
    for (; this.replies.length < count; ms++) this.clock.advance(1);
    return ms;
  }
  [Symbol.dispose](): void {
    for (const node of this.nodes) node.stop();
  }
}
