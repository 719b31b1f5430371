/**
 * Makes the replicas of a key equal.
 *
 * With `replication: ordered`, the value of the primary wins, at the key's home if it has one.
 * It logs that value again, so all replicas receive it in
 * log order, and no client's write is lost. Followers fetch a large value instead (refetch.ts).
 *
 * Without a log, the value that most replicas have is written to the others. If several are
 * equally frequent, the one in the first rack wins, and a value wins over a missing key.
 */
import type { KeyCodec } from "../contracts/copy_codec.ts";
import { encodeLatin1 } from "../lib/bytes.ts";
import { Consistency } from "../pipeline/consistency.ts";
import { LogReceiver } from "../coordinator/log_primary.ts";
import type { LogParts } from "../coordinator/log_router.ts";
import type { KeyName } from "../effects/effect.ts";
import type { Request } from "../pipeline/request.ts";
import { areEqual, type ClusterCopies, type Copy, CopyError } from "./cluster_copies.ts";
import type { Pause, Refetch } from "./refetch.ts";

export class Repair {
  readonly #copies: ClusterCopies<KeyCodec>;
  /** Undefined if values can be repaired only through a log. */
  readonly #values: ClusterCopies | undefined;
  readonly #logs: LogParts;
  readonly #logOf: (name: KeyName) => number | undefined;

  /**
   * `logOf` returns the id of a key's replication log, if it has one. With `keepsKeys`, a leaderless repair keeps a key
   * even if most replicas don't have it.
   */
  constructor(
    copies: ClusterCopies<KeyCodec>,
    values: ClusterCopies | undefined,
    logs: LogParts,
    logOf: (name: KeyName) => number | undefined,
    readonly refetch: Refetch,
    readonly keepsKeys = false,
  ) {
    this.#copies = copies;
    this.#values = values;
    this.#logs = logs;
    this.#logOf = logOf;
  }

  /** With a log, a repair does no harm to a key that clients write to. */
  isSafe(name: KeyName): boolean {
    return this.#logOf(name) !== undefined;
  }

  /** Repairs a key. Returns the reason if that isn't possible. */
  async run(name: KeyName, copies: readonly Copy[], pause: Pause): Promise<string | undefined> {
    const log = this.#logOf(name);
    const values = this.#values;
    try {
      if (log !== undefined) {
        if (values === undefined || !await this.refetch.run(name, copies, values, pause)) {
          await this.#logAgain(name, log);
        }
      } else if (values === undefined) return "a repair needs ordered replication";
      else await this.#copyMajority(name, copies, values);
    } catch (error) {
      if (!(error instanceof CopyError)) throw error;
      return error.message;
    }
    return undefined;
  }

  async #copyMajority(
    { database, key }: KeyName,
    copies: readonly Copy[],
    { codec, clock }: ClusterCopies,
  ): Promise<void> {
    const bytes = encodeLatin1(key);
    const source = mostFrequent(this.keepsKeys ? copies.filter(({ digest }) => digest !== undefined) : copies);
    const read = (request: Request) => this.#copies.run(source.node, database, request);
    const [dump, timeToLive] = await Promise.all([read(codec.dump(bytes)), read(codec.timeToLive(bytes))]);
    const restore = codec.restore(bytes, dump, timeToLive, clock.wall());
    const others = copies.filter((copy) => !areEqual(copy, source));
    await Promise.all(others.map(({ node }) => this.#copies.run(node, database, restore)));
  }
  async #logAgain({ database, key }: KeyName, log: number): Promise<void> {
    const request = this.#copies.codec.logAgain(encodeLatin1(key));
    const { router } = this.#logs;
    const logs = { ...this.#logs, router: router.toHomeOf?.({ database, key }) ?? router };
    await this.#copies.ask(new LogReceiver(logs, log, Consistency.Quorum), 0, database, request);
  }
}

function mostFrequent(copies: readonly Copy[]): Copy {
  const frequency = (copy: Copy) =>
    copies.filter((other) => areEqual(copy, other)).length + (copy.digest === undefined ? 0 : 0.5);
  return copies.reduce((best, copy) => frequency(copy) > frequency(best) ? copy : best);
}
