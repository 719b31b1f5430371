/**
 * Blocking requests, such as BLPOP, that are waiting at the primary. When a key changes, the requests blocked on it are
 * executed again, oldest first and one at a time, so that each element goes to exactly one client. Requests that
 * time alone can serve are also executed periodically.
 */
import { compareBytes } from "../../../lib/bytes.ts";
import { CommandKind, type Effect, EffectKind } from "../../../effects/effect.ts";
import type { RequestId } from "../../../effects/log_entry.ts";
import { nameOf, textOf } from "../../log/entry_log.ts";
import { changesAllKeys, namesOf } from "../../log/merge.ts";
import type { Message } from "../../messages/messages.ts";
import type { LogProtocol } from "../base/log_node.ts";

type LogRequest = Message & { type: "request" };

export interface BlockedRequest {
  /** The coordinator that sent the request. */
  readonly from: number;
  readonly request: LogRequest;
}

export class BlockedRequests {
  /** The blocked requests by id, oldest first. */
  readonly #waiting = new Map<string, BlockedRequest>();
  /** For each key, the ids of the requests that are blocked on it. */
  readonly #byKey = new Map<string, Set<string>>();
  /** Keys that have changed, each with the commands that have since been tried on it without a result. */
  readonly #changed = new Map<string, Uint8Array[]>();
  /**
   * Keys that have changed, but whose blocked requests aren't served for now. The value is true if the next request
   * needs a key that a cross-shard transaction has locked. It is false if a cross-shard request has been woken, and is
   * about to lock this key.
   */
  readonly #suspended = new Map<string, boolean>();
  /** The period in ms of each request that is polled, by its id. */
  readonly #polled = new Map<string, number>();
  #polledAt = 0;
  /** The request that `next` returned last, while it is being executed. */
  #running: { readonly name: string; readonly blocked: BlockedRequest } | undefined;

  get count(): number {
    return this.#waiting.size;
  }

  has(request: RequestId): boolean {
    return this.#waiting.has(textOf(request));
  }
  /**
   * Blocks a request. One that is already blocked keeps its position. Returns false if its coordinator already knows
   * that it is blocked. `protocol` says whether the request is polled.
   */
  add(from: number, request: LogRequest, protocol?: Pick<LogProtocol, "pollMsOf">): boolean {
    const id = textOf(request.id);
    if (this.#running?.blocked.request === request) {
      this.#gotNothing();
      return false;
    }
    const command = { ...request.command, kind: CommandKind.BlockAgain };
    this.#waiting.set(id, { from, request: { ...request, command } });
    const pollMs = protocol?.pollMsOf?.(command);
    if (pollMs !== undefined) this.#polled.set(id, pollMs);
    for (const { database, key } of request.command.awaited) {
      const name = nameOf(database, key);
      const ids = this.#byKey.get(name);
      if (ids === undefined) this.#byKey.set(name, new Set([id]));
      else ids.add(id);
    }
    return true;
  }
  /** Notes that the running request found nothing. Identical commands are skipped until the key changes again. */
  #gotNothing(): void {
    const { name, blocked } = this.#running!;
    this.#running = undefined;
    this.#changed.get(name)?.push(blocked.request.command.bytes);
  }
  /** Unblocks a request that was answered or cancelled. Returns the request if it was blocked. */
  remove(request: RequestId): BlockedRequest | undefined {
    const id = textOf(request);
    if (this.#running !== undefined && textOf(this.#running.blocked.request.id) === id) this.#running = undefined;
    const blocked = this.#waiting.get(id);
    if (blocked === undefined) return undefined;
    this.#waiting.delete(id);
    this.#polled.delete(id);
    for (const { database, key } of blocked.request.command.awaited) {
      const name = nameOf(database, key);
      const ids = this.#byKey.get(name);
      ids?.delete(id);
      if (ids?.size === 0) this.#byKey.delete(name);
    }
    return blocked;
  }
  /** Removes and returns all requests, or only those of the coordinator `from`. */
  takeAll(from?: number): BlockedRequest[] {
    const taken = [...this.#waiting.values()].filter((blocked) => from === undefined || blocked.from === from);
    for (const { request } of taken) this.remove(request.id);
    return taken;
  }
  /** The coordinators that have blocked clients. */
  get nodes(): ReadonlySet<number> {
    return new Set([...this.#waiting.values()].map(({ from }) => from));
  }

  noteChanges(effects: readonly Effect[]): void {
    if (this.#byKey.size === 0) return;
    for (const effect of effects) {
      if (effect.kind === EffectKind.Remove) continue;
      // SWAPDB names no key.
      const names = changesAllKeys(effect) ? this.#byKey.keys() : namesOf(effect);
      for (const name of names) if (this.#byKey.has(name)) this.#changed.set(name, []);
    }
  }
  /**
   * Treats the keys of polled requests as changed if their period has ended, and returns true if there are any. Periods
   * are aligned, so that the requests of a key share one round.
   */
  poll(now: number): boolean {
    let isDue = false;
    for (const [id, ms] of this.#polled) {
      if (Math.floor(now / ms) === Math.floor(this.#polledAt / ms)) continue;
      isDue = true;
      for (const { database, key } of this.#waiting.get(id)!.request.command.awaited) {
        const name = nameOf(database, key);
        // A round that is under way must get to its end.
        if (!this.#changed.has(name)) this.#changed.set(name, []);
      }
    }
    this.#polledAt = now;
    return isDue;
  }
  /**
   * Stops serving the key of the running request until `resume`. If `isLocked`, the request needs a locked key.
   * Otherwise it has been woken, and is about to lock the key.
   */
  suspend(request: RequestId, isLocked: boolean): void {
    if (this.#running === undefined || textOf(this.#running.blocked.request.id) !== textOf(request)) return;
    this.#changed.delete(this.#running.name);
    this.#suspended.set(this.#running.name, isLocked);
    this.#running = undefined;
  }
  /**
   * Serves suspended keys again. `released` lists the keys of a lock that was released; without it, all keys resume.
   */
  resume(released?: ReadonlySet<string>): void {
    for (const [name, isLocked] of this.#suspended) {
      if (!isLocked && released?.has(name) === false) continue;
      this.#suspended.delete(name);
      this.#changed.set(name, []);
    }
  }
  get isSuspended(): boolean {
    return this.#suspended.size > 0;
  }
  /** The next request to run. `add`, `remove` or `suspend` must follow before another one is returned. */
  next(): BlockedRequest | undefined {
    if (this.#running !== undefined) return undefined;
    for (const [name, withoutResult] of this.#changed) {
      for (const id of this.#byKey.get(name) ?? []) {
        const blocked = this.#waiting.get(id)!;
        const { bytes } = blocked.request.command;
        if (withoutResult.some((other) => compareBytes(other, bytes) === 0)) continue;
        this.#running = { name, blocked };
        return blocked;
      }
      this.#changed.delete(name);
    }
    return undefined;
  }
}
