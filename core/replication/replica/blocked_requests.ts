/**
 * Requests that wait at the primary until a key has what they ask for, such as BLPOP. When one of their keys changes,
 * they are run again: those that have waited longest first, and one at a time, so each element goes to one client.
 */
import { compareBytes } from "../../lib/bytes.ts";
import { CommandKind, type Effect, EffectKind } from "../../effects/effect.ts";
import type { RequestId } from "../../effects/log_entry.ts";
import { nameOf, textOf } from "../log/entry_log.ts";
import { changesAllKeys, namesOf } from "../log/merge.ts";
import type { Message } from "../messages/messages.ts";

type LogRequest = Message & { type: "request" };

export interface BlockedRequest {
  /** The node that sent it. */
  readonly from: number;
  readonly request: LogRequest;
}

export class BlockedRequests {
  /** By request id, those that have waited longest first. */
  readonly #waiting = new Map<string, BlockedRequest>();
  /** The ids of those that wait for a key. */
  readonly #byKey = new Map<string, Set<string>>();
  /** Keys that changed, with the commands that got nothing from them since. */
  readonly #changed = new Map<string, Uint8Array[]>();
  /** Keys that changed, and whose next request waits: until a lock ends (true), or for one that was woken. */
  readonly #suspended = new Map<string, boolean>();
  /** It was returned by `next`. */
  #running: { readonly name: string; readonly blocked: BlockedRequest } | undefined;

  get count(): number {
    return this.#waiting.size;
  }

  has(request: RequestId): boolean {
    return this.#waiting.has(textOf(request));
  }
  /** A request that already waits keeps its place. Returns false if its node knows that it waits. */
  add(from: number, request: LogRequest): boolean {
    const id = textOf(request.id);
    if (this.#running?.blocked.request === request) {
      this.#gotNothing();
      return false;
    }
    const command = { ...request.command, kind: CommandKind.BlockAgain };
    this.#waiting.set(id, { from, request: { ...request, command } });
    for (const { database, key } of request.command.awaited) {
      const name = nameOf(database, key);
      const ids = this.#byKey.get(name);
      if (ids === undefined) this.#byKey.set(name, new Set([id]));
      else ids.add(id);
    }
    return true;
  }
  /** Equal commands would get nothing either, until the key changes again. */
  #gotNothing(): void {
    const { name, blocked } = this.#running!;
    this.#running = undefined;
    this.#changed.get(name)?.push(blocked.request.command.bytes);
  }
  /** To be called when a request has its reply, or no longer waits. Returns it if it was waiting. */
  remove(request: RequestId): BlockedRequest | undefined {
    const id = textOf(request);
    if (this.#running !== undefined && textOf(this.#running.blocked.request.id) === id) this.#running = undefined;
    const blocked = this.#waiting.get(id);
    if (blocked === undefined) return undefined;
    this.#waiting.delete(id);
    for (const { database, key } of blocked.request.command.awaited) {
      const name = nameOf(database, key);
      const ids = this.#byKey.get(name);
      ids?.delete(id);
      if (ids?.size === 0) this.#byKey.delete(name);
    }
    return blocked;
  }
  /** Removes all, or those of one node. */
  takeAll(from?: number): BlockedRequest[] {
    const taken = [...this.#waiting.values()].filter((blocked) => from === undefined || blocked.from === from);
    for (const { request } of taken) this.remove(request.id);
    return taken;
  }
  /** The nodes whose clients wait. */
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
   * The key of the request that `next` has returned serves no other one for now. `isLocked`: that request needs a locked
   * key. Otherwise it was woken, and is about to lock the key.
   */
  suspend(request: RequestId, isLocked: boolean): void {
    if (this.#running === undefined || textOf(this.#running.blocked.request.id) !== textOf(request)) return;
    this.#changed.delete(this.#running.name);
    this.#suspended.set(this.#running.name, isLocked);
    this.#running = undefined;
  }
  /** `released`: the keys of a lock that has ended. Without them, all keys continue. */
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
