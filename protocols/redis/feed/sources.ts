/**
 * This node as a source of feeds (rack_reader.ts). It is asked for the numbered parts of a snapshot of its datastore.
 * Either the snapshot is *exact*, so that the logs can continue it, or parts with the changes follow. Queries never
 * block, and the last query can be retried.
 */
import { boolean, type InferOutput, number, object, optional, picklist, string } from "valibot";
import type { RackData } from "../../../core/contracts/rack_data.ts";
import { ByteWriter, concatBytes, encode, NO_BYTES } from "../../../core/lib/bytes.ts";
import type { Clock } from "../../../core/system/clock.ts";
import { writePart } from "../engine/snapshot.ts";
import { writeLibrary } from "../rdb/rdb_file.ts";
import { Problem } from "../wire/problem.ts";
import { ChangeQueue } from "./change_queue.ts";
import { ExactSnapshot, type FeedDatastore, type Tap } from "./exact_snapshot.ts";

export const sourceQuery = object({
  /** `prepare` and `fix` begin an exact snapshot. `keep` only shows that the feed still exists. */
  action: picklist(["prepare", "fix", "read", "keep", "close"]),
  id: string(),
  /** Part 0 begins the feed. */
  part: number(),
  /** The rack's layout when the feed began (`RackData.layout`). The feed ends if it changes. */
  layout: string(),
  isFirst: boolean(),
  isForValkey: boolean(),
  isExact: optional(boolean()),
});
export type SourceQuery = InferOutput<typeof sourceQuery>;

/** The first byte of an answer. An RDB file without its end follows, commands, a problem, or an `ExactState`. */
export const Part = { Keys: 0, LastKeys: 1, Changes: 2, Problem: 3, State: 4 } as const;

interface Source {
  readonly origin: ExactSnapshot | { readonly tap: Tap; readonly queue: ChangeQueue; close(): void };
  last: { readonly part: number; readonly answer: Uint8Array } | undefined;
  cancelEnd(): void;
}

export const FEEDS_MAX = 4;
const IDLE_MS = 15_000;
const PART_KEYS = 2_000;
/** After a server was too slow to fork, clients aren't made to wait again for this long. */
const REST_MS = 30_000;

export class Sources {
  readonly #datastore: FeedDatastore;
  readonly #clock: Clock;
  readonly #sources = new Map<string, Source>();
  #restsUntil = -Infinity;

  constructor(datastore: FeedDatastore, clock: Clock) {
    this.#datastore = datastore;
    this.#clock = clock;
  }

  answer(query: SourceQuery, rack: RackData): Uint8Array {
    const answer = query.action === "close" ? new Problem("closed") : this.#answer(query, rack);
    if (!(answer instanceof Problem)) return answer;
    this.#close(query.id);
    return concatBytes(Uint8Array.of(Part.Problem), encode(answer.text));
  }
  close(): void {
    for (const id of this.#sources.keys()) this.#close(id);
  }

  #answer(query: SourceQuery, rack: RackData): Uint8Array | Problem {
    const { action, id, part, layout, isFirst, isExact } = query;
    if (!rack.isComplete) return new Problem("its data is incomplete");
    if (rack.layout !== layout) return new Problem("keys have moved to other nodes");
    if ((isExact ? action === "prepare" : part === 0) && !this.#sources.has(id)) {
      if (this.#sources.size >= FEEDS_MAX) return new Problem(`it serves ${FEEDS_MAX} replicas already`);
      this.#sources.set(id, { origin: this.#open(query, rack), last: undefined, cancelEnd() {} });
    }
    const source = this.#sources.get(id);
    if (source === undefined) return new Problem("it has restarted, or the feed has timed out");
    const { origin, last } = source;
    source.cancelEnd();
    source.cancelEnd = this.#clock.after(IDLE_MS, () => this.#close(id));
    const queue = "queue" in origin ? origin.queue : undefined;
    if (origin instanceof ExactSnapshot && (action === "fix" || origin.state.name !== "fixed")) {
      return this.#begin(origin, action, rack);
    }
    const { snapshot, libraries } = origin.tap!;
    const problem = queue?.problem ?? snapshot.problem;
    if (problem !== undefined) return new Problem(problem);
    if (action === "keep") return Uint8Array.of(Part.Changes);
    if (part === last?.part) return last.answer;
    if (part !== (last?.part ?? -1) + 1) {
      return new Problem(`expected a request for the next part, got one for part ${part}`);
    }
    const out = new ByteWriter();
    const hasKeys = last === undefined || last.answer[0] === Part.Keys;
    if (!hasKeys && rack.isCutOff) return new Problem("it is cut off from the other racks, and may miss writes");
    out.byte(hasKeys ? Part.Keys : Part.Changes);
    if (hasKeys) writePart(snapshot, PART_KEYS, rack.owns, out);
    else out.copy(queue?.take() ?? NO_BYTES);
    if (hasKeys && snapshot.isDone) {
      out.bytes[0] = Part.LastKeys;
      for (const code of isFirst ? libraries : []) writeLibrary(code, out);
    }
    source.last = { part, answer: out.bytes.subarray(0, out.length) };
    return source.last.answer;
  }

  #open({ isExact, isFirst, isForValkey }: SourceQuery, { owns }: RackData): Source["origin"] {
    if (isExact) return new ExactSnapshot(this.#datastore, this.#clock);
    const queue = new ChangeQueue({ owns, isFirst, isForValkey });
    const tap = this.#datastore.tap(queue);
    return { tap, queue, close: tap.close };
  }
  #begin(exact: ExactSnapshot, action: SourceQuery["action"], { logs }: RackData): Uint8Array | Problem {
    const clock = this.#clock;
    if (action === "prepare" && clock.now() >= this.#restsUntil) exact.prepare();
    if (action === "fix" && exact.state.name === "ready") {
      void exact.fix(logs, () => this.#restsUntil = clock.now() + REST_MS);
      for (const { origin } of this.#sources.values()) if (origin instanceof ExactSnapshot) origin.onFork();
    }
    const { state } = exact;
    if (state.name === "failed") return new Problem(state.reason);
    if (action === "read" || (action === "fix" && state.name !== "fixing" && state.name !== "fixed")) {
      return new Problem("its datastore is busy with another snapshot");
    }
    return concatBytes(Uint8Array.of(Part.State), encode(JSON.stringify(state)));
  }
  #close(id: string): void {
    const source = this.#sources.get(id);
    this.#sources.delete(id);
    source?.cancelEnd();
    source?.origin.close();
  }
}
