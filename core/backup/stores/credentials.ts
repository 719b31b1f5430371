/** Keeps the credentials of a bucket, and renews temporary ones before they expire. */
import { TransferError } from "../errors.ts";

/** Credentials are renewed this long before they expire, or after half of their lifetime if that is later. */
const MARGIN_MS = 300_000;
/** After a failed renewal, credentials that are still valid are used for this time before the next attempt. */
const RETRY_MS = 10_000;

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
  /** Unix ms; undefined if that isn't known. */
  readonly expiresAt?: number | undefined;
}
/** Throws `Unavailable` if a retry may succeed, or else `TransferError`. */
export type CredentialSource = () => Promise<Credentials>;

export class CredentialCache {
  readonly #source: CredentialSource;
  readonly #notice: (text: string) => void;
  readonly #now: () => number;
  #current: Credentials | undefined;
  #renewAt = 0;
  /** Concurrent requests share one renewal. */
  #renewal: Promise<Credentials> | undefined;

  constructor(source: CredentialSource, notice: (text: string) => void, now: () => number = Date.now) {
    this.#source = source;
    this.#notice = notice;
    this.#now = now;
  }

  get(): Promise<Credentials> {
    if (this.#current !== undefined && this.#now() < this.#renewAt) return Promise.resolve(this.#current);
    return this.#renewal ??= this.#renew().finally(() => this.#renewal = undefined);
  }
  /** The store has refused these credentials. Returns true if the source has other ones. */
  async replace(refused: Credentials): Promise<boolean> {
    if (this.#current === refused) this.#renewAt = 0;
    const { accessKeyId, secretAccessKey, sessionToken } = await this.get();
    return accessKeyId !== refused.accessKeyId || secretAccessKey !== refused.secretAccessKey ||
      sessionToken !== refused.sessionToken;
  }

  async #renew(): Promise<Credentials> {
    try {
      const { expiresAt = Infinity } = this.#current = await this.#source();
      this.#renewAt = expiresAt - Math.min(MARGIN_MS, (expiresAt - this.#now()) / 2);
    } catch (error) {
      const { expiresAt = Infinity } = this.#current ?? { expiresAt: 0 };
      if (!(error instanceof TransferError) || this.#now() >= expiresAt) throw error;
      this.#notice(`${error.message}; using the current credentials until they expire`);
      this.#renewAt = Math.min(expiresAt, this.#now() + RETRY_MS);
    }
    return this.#current!;
  }
}
