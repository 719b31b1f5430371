/** The calls between nodes about the cluster's state, as JSON on the replication links. */
import {
  array,
  boolean,
  literal,
  nullable,
  number,
  object,
  optional,
  record,
  safeParse,
  string,
  union,
  variant,
} from "valibot";
import { type Definition, definitionsSchema, type StateLinks, type StateNode } from "../../contracts/cluster_state.ts";
import { type Credential, credentialsSchema } from "../../contracts/credential.ts";
import type { HomeOutcome } from "../../contracts/homes.ts";
import type { Activity } from "../../contracts/resting.ts";
import { type Setting, settingsSchema } from "../../contracts/setting.ts";
import type { Clock } from "../../system/clock.ts";

/** Some or all of the state. Merging it is always safe. */
export interface Changes {
  readonly settings: readonly Setting[];
  readonly credentials: readonly Credential[];
  readonly users: string;
  readonly definitions: readonly Definition[];
}

export type Call =
  /** The answer has the callee's state if the digests still differ after it has merged `changes`. */
  | { readonly type: "sync"; readonly digest: string; readonly changes?: Changes | undefined }
  /** Answered when the earlier callers' turns have ended. */
  | { readonly type: "queue"; readonly turn: string }
  /** Answered like `sync`, with a promise to count no earlier ballot. */
  | { readonly type: "prepare"; readonly turn: string; readonly ballot: number; readonly digest: string }
  /** Ends a turn. Answered when the changes are stored and applied. */
  | { readonly type: "commit"; readonly turn: string; readonly changes: Changes }
  | { readonly type: "abort"; readonly turn: string }
  /** The answer has the digests of what the callee and its datastore use. */
  | { readonly type: "inspect" }
  /** The answer says what the callee is doing (node/drain/). */
  | { readonly type: "activity" }
  /** The callee merges and stores the changes, and answers with its own (deletions.ts). */
  | { readonly type: "settle"; readonly changes: Changes }
  /** Rules for homes, which the callee merges and stores before it reads on. */
  | { readonly type: "homes"; readonly definitions: readonly Definition[] }
  | HomeCall;

/** The steps of a change of homes (node/homes/home_moves.ts). `name` is that of the rule. */
export type HomeCall =
  /** The callee runs the whole change. */
  | {
    readonly type: "home";
    readonly name: string;
    readonly home: string | null;
    readonly successors?: readonly string[] | undefined;
    readonly only?: readonly string[] | null | undefined;
    readonly isForced: boolean;
    readonly client: string;
  }
  | { readonly type: "drain"; readonly name: string; readonly at: number }
  /** The callee agrees if it knows that its datacenter wasn't replaced while it was down (node/homes/start_check.ts). */
  | { readonly type: "asked" }
  /** The answer has a problem if the callee may still have keys that are barred from it (node/homes/purge.ts). */
  | { readonly type: "purged" }
  | FailoverCall;
/** The callee agrees if the datacenter seems lost to it, or if it is running a round (node/homes/failovers.ts). */
export type FailoverCall = { readonly type: "lost"; readonly datacenter: string } | { readonly type: "running" };

export function isHomeCall(call: Call): call is HomeCall {
  return ["home", "drain", "asked", "purged", "lost", "running"].includes(call.type);
}

export interface Answer {
  /** The callee's vote. */
  readonly agrees?: boolean | undefined;
  /** The highest ballot that the callee knows. */
  readonly highest?: number | undefined;
  readonly changes?: Changes | undefined;
  readonly activity?: Activity | undefined;
  readonly found?: Readonly<Record<string, string>> | undefined;
  readonly home?: HomeOutcome | undefined;
  readonly problem?: string | undefined;
  /** The deleted users that the callee can do without. */
  readonly droppable?: readonly string[] | undefined;
}

const changes = object({
  settings: settingsSchema,
  credentials: credentialsSchema,
  users: string(),
  definitions: definitionsSchema,
});
const call = variant("type", [
  object({ type: literal("sync"), digest: string(), changes: optional(changes) }),
  object({ type: literal("queue"), turn: string() }),
  object({ type: literal("prepare"), turn: string(), ballot: number(), digest: string() }),
  object({ type: literal("commit"), turn: string(), changes }),
  object({ type: literal("abort"), turn: string() }),
  object({ type: literal("inspect") }),
  object({ type: literal("activity") }),
  object({ type: literal("settle"), changes }),
  object({ type: literal("homes"), definitions: definitionsSchema }),
  object({
    type: literal("home"),
    name: string(),
    home: nullable(string()),
    successors: optional(array(string())),
    only: optional(nullable(array(string()))),
    isForced: boolean(),
    client: string(),
  }),
  object({ type: literal("drain"), name: string(), at: number() }),
  object({ type: literal("asked") }),
  object({ type: literal("purged") }),
  object({ type: literal("lost"), datacenter: string() }),
  object({ type: literal("running") }),
]);
const answer = object({
  agrees: optional(boolean()),
  highest: optional(number()),
  changes: optional(changes),
  activity: optional(object({
    isStopping: boolean(),
    quietMs: number(),
    unsent: array(object({ datacenter: string(), writes: number(), ms: number(), streams: number() })),
  })),
  found: optional(record(string(), string())),
  droppable: optional(array(string())),
  problem: optional(string()),
  home: optional(union([
    object({ failure: string() }),
    object({ former: optional(nullable(string())), skipped: array(string()) }),
  ])),
});
const message = object({ id: number(), call: optional(call), answer: optional(answer) });

/** The id of a call that wants no answer. */
const UNANSWERED = 0;

/** Encodes a call that wants no answer. */
export function noticeOf(call: Call): string {
  return JSON.stringify({ id: UNANSWERED, call });
}

/** How often a caller checks whether the nodes that haven't answered are still up. */
const CHECK_MS = 50;

export interface CallParts {
  readonly links: StateLinks;
  readonly clock: Pick<Clock, "now" | "after">;
  /** `peer` is undefined for a call of this node itself. */
  answer(call: Call, peer: number | undefined): Promise<Answer> | Answer;
}

/** The answers by the names of their nodes. */
export type Answers = ReadonlyMap<string, Answer>;

export class StateCalls {
  readonly #parts: CallParts;
  readonly #pending = new Map<number, { readonly peer: number; end(answer: Answer | undefined): void }>();
  #count = 0;
  #isClosed = false;

  constructor(parts: CallParts) {
    this.#parts = parts;
  }

  /**
   * Calls the nodes that are up. Resolves when each has answered or is down, or after `limitMs`, which can depend on the
   * answers so far.
   */
  ask(
    nodes: readonly StateNode[],
    callOf: (node: StateNode) => Call,
    limitMs: (answers: Answers) => number,
  ): Promise<Answers> {
    const { links, clock } = this.#parts;
    const { promise, resolve } = Promise.withResolvers<Answers>();
    const [answers, startedAt, ids] = [new Map<string, Answer>(), clock.now(), [] as number[]];
    const asked = nodes.filter(({ isUp }) => isUp && !this.#isClosed);
    const awaited = new Set(asked.map(({ name }) => name));
    let cancel = () => {};
    const check = () => {
      cancel();
      const isAwaited = links.nodes().some(({ name, isUp }) => isUp && awaited.has(name));
      if (isAwaited && !this.#isClosed && clock.now() - startedAt < limitMs(answers)) {
        return void (cancel = clock.after(CHECK_MS, check));
      }
      awaited.clear();
      for (const id of ids) this.#pending.delete(id);
      resolve(answers);
    };
    for (const node of asked) {
      const end = (answer: Answer | undefined) => {
        if (!awaited.delete(node.name)) return;
        if (answer !== undefined) answers.set(node.name, answer);
        check();
      };
      if (node.peer === undefined) void Promise.resolve(this.#parts.answer(callOf(node), undefined)).then(end);
      else {
        ids.push(++this.#count);
        this.#pending.set(this.#count, { peer: node.peer, end });
        links.send(node.peer, JSON.stringify({ id: this.#count, call: callOf(node) }));
      }
    }
    check();
    return promise;
  }

  /** Ignores what it can't read, because a later release may have more calls. */
  receive(peer: number, text: string): void {
    const parsed = safeParse(message, parseJson(text));
    if (!parsed.success || this.#isClosed) return;
    const { id, call, answer } = parsed.output;
    if (call !== undefined) {
      const send = (answer: Answer) =>
        id !== UNANSWERED && this.#parts.links.send(peer, JSON.stringify({ id, answer }));
      return void Promise.resolve(this.#parts.answer(call, peer)).then(send);
    }
    if (this.#pending.get(id)?.peer === peer) this.#pending.get(id)!.end(answer);
  }
  /** To be called when a connection to or from the peer was replaced. */
  opened(peer: number): void {
    for (const pending of [...this.#pending.values()]) if (pending.peer === peer) pending.end(undefined);
  }
  close(): void {
    this.#isClosed = true;
    for (const { end } of [...this.#pending.values()]) end(undefined);
  }
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
