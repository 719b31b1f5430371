/**
 * Keeps the list of peers up to date with a seeds provider:
 *
 *     every interval, and after a change --> getSeeds --> toPeers --> changed? --> publish
 *                                               |            |
 *                                               '------------'-- failed: keep the known peers, log the reason once
 *
 * A running node doesn't depend on its provider: a failure changes nothing.
 */
import type { Clock } from "../../core/system/clock.ts";
import type { Logger } from "../../core/system/logger.ts";
import type { Random } from "../../core/system/random.ts";
import type { NodeDescription } from "../../core/ring/topology.ts";
import { describeMissingData, describeNodeChanges } from "../ring_changes.ts";
import { type LocalNode, toPeers } from "./peers.ts";
import type { SeedsProvider } from "./provider.ts";

export interface SeedsPollerOptions {
  readonly provider: SeedsProvider;
  readonly local: LocalNode;
  /** Average time between two polls. */
  readonly intervalMs: number;
  /** Time limit of one poll. */
  readonly timeoutMs: number;
}

export interface SeedsPollerParts {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** True if new owners of a key range get its data automatically. Otherwise the poller warns about missing data. */
  readonly movesData?: () => boolean;
}

/** Each interval is up to this share shorter or longer, so that nodes started together don't poll together. */
const JITTER = 0.2;
/** Delay after a change event: one change often causes several. */
const DEBOUNCE_MS = 200;

export class SeedsPoller {
  readonly #options: SeedsPollerOptions;
  readonly #parts: SeedsPollerParts;
  #peers: readonly NodeDescription[];
  /** False until the first list: differences from `dyn_seeds` aren't changes of the cluster. */
  #hasList = false;
  /** Why the last poll failed. */
  #lastError: string | undefined;
  /** The provider's last call hasn't settled. It can outlive its poll if it ignores the time limit. */
  #isProviderBusy = false;
  #poll: Promise<void> | undefined;
  #abort = new AbortController();
  #publish: (peers: readonly NodeDescription[]) => void = () => {};
  #nextAt = 0;
  #cancelNext = () => {};
  #stopWatching = () => {};
  #isClosed = false;

  constructor(options: SeedsPollerOptions, parts: SeedsPollerParts) {
    this.#options = options;
    this.#parts = parts;
    this.#peers = options.local.dynSeeds;
  }

  get peers(): readonly NodeDescription[] {
    return this.#peers;
  }

  /** Polls once. Settles within the time limit; never rejects. */
  poll(): Promise<void> {
    return this.#poll ??= this.#pollOnce().finally(() => this.#poll = undefined);
  }

  /** Starts polling. `publish` gets the peers whenever they change; if it throws, the next poll tries again. */
  start(publish: (peers: readonly NodeDescription[]) => void): void {
    this.#publish = publish;
    this.#stopWatching = this.#options.provider.watch?.(() => this.#onChange()) ?? this.#stopWatching;
    this.#schedule(this.#randomInterval());
  }

  /** Stops polling, and aborts a poll in progress. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#cancelNext();
    this.#stopWatching();
    this.#abort.abort(new Error("the node is stopping"));
    await this.#poll;
  }

  #randomInterval(): number {
    return this.#options.intervalMs * (1 + JITTER * (2 * this.#parts.random.next() - 1));
  }

  #schedule(delayMs: number): void {
    this.#cancelNext();
    if (this.#isClosed) return;
    const { clock } = this.#parts;
    this.#nextAt = clock.now() + delayMs;
    this.#cancelNext = clock.after(delayMs, () => {
      // The poll in progress may have read the source before it changed, so another one must follow.
      if (this.#poll !== undefined) return this.#schedule(DEBOUNCE_MS);
      this.#schedule(this.#randomInterval());
      void this.poll();
    });
  }

  /** Never postpones a poll, so that an endless stream of events can't prevent it. */
  #onChange(): void {
    if (this.#nextAt - this.#parts.clock.now() > DEBOUNCE_MS) this.#schedule(DEBOUNCE_MS);
  }

  async #pollOnce(): Promise<void> {
    if (this.#isProviderBusy || this.#isClosed) return;
    const { provider, timeoutMs, local } = this.#options;
    const abort = this.#abort = new AbortController();
    const { promise: aborted, reject } = Promise.withResolvers<never>();
    abort.signal.addEventListener("abort", () => reject(abort.signal.reason));
    const cancel = this.#parts.clock.after(timeoutMs, () => abort.abort(new Error(`no answer within ${timeoutMs} ms`)));
    try {
      this.#isProviderBusy = true;
      // `then` also catches a provider that throws synchronously.
      const seeds = Promise.resolve(abort.signal).then((signal) => provider.getSeeds(signal));
      const onSettled = () => void (this.#isProviderBusy = false);
      seeds.then(onSettled, onSettled);
      this.#update(toPeers(await Promise.race([seeds, aborted]), local));
    } catch (error) {
      this.#onError(error instanceof Error ? error.message : String(error));
    } finally {
      cancel();
    }
  }

  #onError(reason: string): void {
    if (reason === this.#lastError || this.#isClosed) return;
    this.#lastError = reason;
    this.#parts.logger.warn("{provider} failed: {reason}; retrying; known peers: {count}", {
      provider: this.#options.provider.name,
      reason,
      count: this.#peers.length,
    });
  }

  #update(peers: readonly NodeDescription[]): void {
    const { local } = this.#options;
    const { logger } = this.#parts;
    const provider = this.#options.provider.name;
    if (this.#lastError !== undefined) logger.notice("{provider} works again", { provider });
    this.#lastError = undefined;
    const changes = describeNodeChanges(this.#peers, peers);
    if (changes !== undefined) {
      logger.notice("{provider}: {changes}", { provider, changes });
      if (this.#hasList && !this.#parts.movesData?.()) {
        for (const consequence of describeMissingData([local.self, ...this.#peers], [local.self, ...peers])) {
          logger.warn("{provider}: {consequence}", { provider, consequence });
        }
      }
      this.#publish(peers);
      this.#peers = peers;
    }
    this.#hasList = true;
  }
}
