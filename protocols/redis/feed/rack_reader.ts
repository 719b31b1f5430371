/** Reads a snapshot from the nodes of one rack (sources.ts). Without replication logs, it also reads their changes. */
import type { SnapshotCut } from "../../../core/contracts/change_feed.ts";
import type { ChosenRack, RackData } from "../../../core/contracts/rack_data.ts";
import { decode, encode } from "../../../core/lib/bytes.ts";
import { type Clock, sleep } from "../../../core/system/clock.ts";
import { messageOf } from "../../../core/system/logger.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { buildQuery } from "../effects/queries.ts";
import { HEADER_BYTES } from "../rdb/rdb_file.ts";
import { Problem } from "../wire/problem.ts";
import type { ExactState } from "./exact_snapshot.ts";
import { answerOf } from "./feed_codec.ts";
import type { Readiness } from "./snapshots/server_snapshot.ts";
import { Part, type SourceQuery, type Sources } from "./sources.ts";

export interface RackParts {
  readonly id: string;
  readonly isForValkey: boolean;
  readonly rackData: RackData;
  readonly sources: Pick<Sources, "answer">;
  readonly table: CommandTable;
  readonly clock: Clock;
}

const RETRY_MS = 100;
const RETRY_MS_MAX = 3_000;
const ALIVE_MS = 1_000;

/** What a feed uses of a `RackReader`. */
export type RackSource =
  & Pick<RackReader, "prepare" | "fix" | "hasKeys" | "readKeys" | "readChanges" | "keepAlive">
  & Disposable;

/** Its methods throw if a node fails, or can't continue. */
export class RackReader implements Disposable {
  readonly #rack: ChosenRack;
  readonly #parts: RackParts;
  /** The number of the next part, by node. */
  readonly #next: number[];
  /** The nodes that have more keys. */
  readonly #unfinished: Set<number>;
  #keptAt: number;
  #isExact = false;
  #isClosed = false;

  constructor(rack: ChosenRack, parts: RackParts) {
    this.#rack = rack;
    this.#parts = parts;
    this.#next = rack.nodes.map(() => 0);
    this.#unfinished = new Set(this.#next.keys());
    this.#keptAt = parts.clock.now();
  }

  /** Prepares a snapshot at known positions of the logs. To be repeated while the result is `busy`. */
  async prepare(): Promise<Readiness> {
    this.#isExact = true;
    const states = await this.#askStates("prepare");
    if (states.some(({ name }) => name === "denied")) return "denied";
    return states.every(({ name }) => name === "ready") ? "ready" : "busy";
  }
  /** Begins the prepared snapshot. Clients wait meanwhile. */
  fix(): Promise<SnapshotCut> {
    const { rackData, clock } = this.#parts;
    return rackData.logs.cut(this.#rack.nodes.map(({ name }) => name), clock, async () => {
      for (;; await sleep(1, clock)) {
        const states = await this.#askStates("fix");
        if (states.every((state) => state.name === "fixed")) return states.flatMap(({ prefixes }) => prefixes);
      }
    });
  }

  get hasKeys(): boolean {
    return this.#unfinished.size > 0;
  }
  /** The next keys, as RDB files without their ends. None may be ready. */
  async readKeys(): Promise<Uint8Array[]> {
    const nodes = [...this.#unfinished];
    const answers = await this.#read(nodes);
    for (const [i, answer] of answers.entries()) if (answer[0] === Part.LastKeys) this.#unfinished.delete(nodes[i]!);
    return answers.map((answer) => answer.subarray(1)).filter(({ length }) => length > HEADER_BYTES);
  }
  /** The next changes of each node, after a snapshot that wasn't prepared. */
  async readChanges(): Promise<Uint8Array[]> {
    return (await this.#read([...this.#next.keys()])).map((answer) => answer.subarray(1));
  }
  /** To be called often, or the nodes drop the snapshot. */
  async keepAlive(): Promise<void> {
    const now = this.#parts.clock.now();
    if (this.#isClosed || now - this.#keptAt < ALIVE_MS) return;
    this.#keptAt = now;
    await this.#askAll("keep");
  }
  [Symbol.dispose](): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const node of this.#next.keys()) this.#ask("close", node).catch(() => {});
  }

  async #askStates(action: "prepare" | "fix"): Promise<ExactState[]> {
    return (await this.#askAll(action)).map((answer) => JSON.parse(decode(answer, 1)));
  }
  async #read(nodes: readonly number[]): Promise<Uint8Array[]> {
    const answers = await this.#askAll("read", nodes);
    for (const node of nodes) this.#next[node]!++;
    return answers;
  }
  /** Retries if a link is briefly down, unless clients are waiting. */
  async #askAll(action: SourceQuery["action"], nodes: readonly number[] = [...this.#next.keys()]) {
    const { clock } = this.#parts;
    for (const since = clock.now(); !this.#isClosed; await sleep(RETRY_MS, clock)) {
      const answers = await Promise.all(
        nodes.map((node) => this.#ask(action, node).catch((error) => new Problem(messageOf(error)))),
      );
      if (this.#isClosed) break;
      for (const [i, answer] of answers.entries()) {
        const { name } = this.#rack.nodes[nodes[i]!]!;
        if (answer instanceof Problem) {
          if (action === "fix" || clock.now() - since > RETRY_MS_MAX) throw new Error(`${name}: ${answer.text}`);
        } else if (answer[0] === Part.Problem) throw new Error(`${name}: ${decode(answer, 1)}`);
      }
      if (answers.every((answer) => answer instanceof Uint8Array)) return answers;
    }
    throw new Error("it has ended");
  }
  async #ask(action: SourceQuery["action"], node: number): Promise<Uint8Array> {
    const [{ id, isForValkey, rackData, sources, table }, { nodes, layout }] = [this.#parts, this.#rack];
    const query = {
      action,
      id,
      part: this.#next[node]!,
      layout,
      isFirst: node === 0,
      isForValkey,
      isExact: this.#isExact,
    };
    const { ask } = nodes[node]!;
    if (ask === undefined) return sources.answer(query, rackData);
    return answerOf(await ask(buildQuery(table, "feed", encode(JSON.stringify(query)))));
  }
}
