/** Decides which evictions stay in this datacenter, and remembers that there were any (docs/internals/eviction.md). */
import type { EvictionMarks } from "../../contracts/eviction_marks.ts";
import { asEvicted, type ClientCommand, type Effect, EffectKind, type KeyName } from "../../effects/effect.ts";
import { LOCKS_DATABASE } from "../../effects/locks.ts";
import type { Protocol, RequestParser } from "../../frontend/protocol.ts";
import { decodeLatin1, equalBytes } from "../../lib/bytes.ts";
import { KeyList } from "../../pipeline/request.ts";
import type { EvictionHost } from "../replica/base/eviction_host.ts";
import type { HomeHost } from "../replica/base/home_host.ts";

export interface LocalEvictionParts {
  readonly protocol: Pick<Protocol, "spanning" | "findKeys" | "createRequestParser">;
  readonly marks: EvictionMarks | undefined;
  /** True if the cluster version allows `Feature.LocalEviction`. */
  isAllowed(): boolean;
  /** The datacenter whose logs this node uses, and the node's own. */
  datacenter(): string;
  ownDatacenter(): string;
  homes(): HomeHost | undefined;
  deletionOf(key: KeyName): Effect;
}

export class LocalEviction implements EvictionHost {
  readonly #parts: LocalEvictionParts;
  readonly #parser: RequestParser;
  readonly #keys = new KeyList();

  constructor(parts: LocalEvictionParts) {
    this.#parts = parts;
    this.#parser = parts.protocol.createRequestParser({ maxRequestBytes: Infinity });
  }

  /** False while a member has the previous release. */
  get isAllowed(): boolean {
    return this.#parts.marks?.isSettled === true && this.#parts.isAllowed();
  }
  get hasEvicted(): boolean {
    return this.#isMarked || this.#parts.homes()?.residency?.has(this.#parts.datacenter(), "fetches") === true;
  }
  get #isMarked(): boolean {
    return this.#parts.marks?.hasEvicted(this.#parts.datacenter()) === true;
  }
  get ownDatacenter(): string {
    return this.#parts.ownDatacenter();
  }
  get isGuest(): boolean {
    return this.#parts.datacenter() !== this.#parts.ownDatacenter();
  }
  get mergesKeys(): boolean {
    return this.#parts.homes()?.mergesKeys ?? true;
  }
  mayLack(key: KeyName): boolean {
    if (!this.hasEvicted || key.database === LOCKS_DATABASE) return false;
    const homes = this.#parts.homes();
    return homes?.residency?.of(key, this.#parts.datacenter()) === "fetches" ||
      (this.#isMarked && homes?.masterOf(key) !== "here");
  }
  mayBeEvicted({ database, keys, bytes }: Effect): boolean {
    const key = { database, key: keys[0]! };
    return this.mayLack(key) && equalBytes(bytes, 0, bytes.length, this.#parts.deletionOf(key).bytes);
  }

  evictsAlone(key: KeyName): boolean {
    return this.isAllowed && key.database !== LOCKS_DATABASE && this.#parts.homes()?.willBeHomeOf(key) !== true;
  }
  evictionOf(effect: Effect): Effect {
    const { marks, datacenter, homes } = this.#parts;
    const key = { database: effect.database, key: effect.keys[0]! };
    if (this.evictsAlone(key)) {
      marks!.markEvicted(datacenter());
      return asEvicted(effect);
    }
    // The previous release knows no marks. There, only a server evicts the keys of other homes.
    return !this.isAllowed && homes()?.servesKey(key) === false ? { ...effect, kind: EffectKind.Exact } : effect;
  }
  keepsGuestEviction(): boolean {
    if (this.isAllowed) this.#parts.marks!.markEvicted(this.#parts.ownDatacenter());
    return this.isAllowed;
  }
  onCopiedFrom(other: string): void {
    const { marks, datacenter } = this.#parts;
    if (marks?.hasEvicted(other)) marks.markEvicted(datacenter());
  }

  keysOf(write: ClientCommand): readonly KeyName[] {
    const { protocol } = this.#parts;
    if (protocol.spanning !== undefined) return protocol.spanning.locks.namedKeysOf(write, true);
    const [{ bytes, start, end, database }, parser, keys] = [write, this.#parser, this.#keys];
    parser.reset();
    const request = write.request ?? (parser.parse(bytes, start, end) < 0 ? undefined : parser.request);
    if (request === undefined) return [];
    keys.clear();
    protocol.findKeys(request, keys);
    return Array.from(keys.args.subarray(0, keys.count), (arg) => ({ database, key: decodeLatin1(request.arg(arg)) }));
  }
}
