/**
 * The replicas of a leaderless cache whose protocol has no digests, and can't list keys. Its items are small, so the
 * comparing node reads them whole, and each node lists its own keys through its datastore.
 */
import type { ItemCodec, KeysPage } from "../contracts/copy_codec.ts";
import type { KeyName } from "../effects/effect.ts";
import { encodeLatin1 } from "../lib/bytes.ts";
import type { Clock } from "../system/clock.ts";
import { type ClusterCopies, type ComparedCopies, type Copy, CopyError } from "./cluster_copies.ts";

/** Returns about `count` keys of a node, and the number of all if that is known. Undefined if it doesn't answer. */
export type ListItems = (
  node: number,
  cursor: string | undefined,
  count: number,
) => Promise<KeysPage & { readonly total: number | undefined } | undefined>;

export class ItemCopies implements ComparedCopies {
  readonly clock: Clock;
  readonly #codec: ItemCodec;
  readonly #requests: Pick<ClusterCopies, "run">;
  readonly #list: ListItems;

  constructor(codec: ItemCodec, requests: Pick<ClusterCopies, "run" | "clock">, list: ListItems) {
    this.clock = requests.clock;
    this.#codec = codec;
    this.#requests = requests;
    this.#list = list;
  }

  async countKeys(node: number, database: number): Promise<number> {
    return (await this.list(node, database, undefined, 1)).total ?? 0;
  }
  async list(node: number, database: number, cursor: string | undefined, count: number) {
    const page = database > 0 ? { keys: [], cursor: undefined, total: 0 } : await this.#list(node, cursor, count);
    if (page === undefined) throw new CopyError(node, "it doesn't list its keys; a server needs Memcached 1.6");
    return page;
  }
  async missing(node: number, names: readonly KeyName[]): Promise<readonly KeyName[]> {
    const copies = await this.read(node, names);
    return names.filter((_, i) => copies[i]!.digest === undefined);
  }
  read(node: number, names: readonly KeyName[]): Promise<readonly Copy[]> {
    return Promise.all(names.map(async ({ key }) => {
      const item = await this.#requests.run(node, 0, this.#codec.read(encodeLatin1(key)));
      const digest = this.#codec.digestOf(item, this.clock.wall());
      return { node, digest, bytes: digest?.bytes ?? 0 };
    }));
  }
  async copy({ key }: KeyName, source: number, targets: readonly number[]): Promise<void> {
    const bytes = encodeLatin1(key);
    const item = await this.#requests.run(source, 0, this.#codec.read(bytes));
    const write = this.#codec.restore(bytes, item, this.clock.wall());
    await Promise.all(targets.map((node) => this.#requests.run(node, 0, write)));
  }
}
