/**
 * Notices keys that need a home, because several datacenters use them as locks, queues or streams:
 *
 *     a primary runs a write      a sample of the writes shows its *exclusive uses*; their keys are remembered
 *     it merges a remote write    a remembered key is now *contested*, and the node's report names it
 *     status reads the reports    it warns if two datacenters name the same key (admin/home_notices.ts)
 *
 * One side alone can't tell, because an effect doesn't show the condition of its command. A write that isn't sampled
 * costs one decrement.
 */
import type { ContestedKeys, ExclusiveKind } from "../../contracts/exclusive_uses.ts";
import { type HomeTable, printableStartOf, textOfPrefix } from "../../contracts/homes.ts";
import { digestOf } from "../../contracts/precedence.ts";
import { isNote } from "../../effects/conditions.ts";
import { type ClientCommand, CommandKind, type Effect, EffectKind, type KeyName } from "../../effects/effect.ts";
import type { EffectList } from "../../effects/effect_list.ts";
import type { Entry } from "../../effects/log_entry.ts";
import type { Protocol, RequestParser } from "../../frontend/protocol.ts";
import { decodeLatin1, encode } from "../../lib/bytes.ts";
import type { Request } from "../../pipeline/request.ts";
import type { UseWatcher } from "../../replication/replica/base/home_host.ts";
import { isInternal, KEY_BYTES_MAX } from "../groups/sampler.ts";

/** The samples between two calls of `update`. A large write counts as one for each `SAMPLE_BYTES`. */
const SAMPLES = 100;
const SAMPLE_BYTES = 4096;
/** Larger commands and effects aren't decoded. */
const BYTES_MAX = 64 * 1024;
/** The keys of a request that are remembered, and those of all requests. */
const EFFECTS_MAX = 32;
const USES_MAX = 4096;
const GROUPS_MAX = 16;
const GROUP_KEYS_MAX = 8;
const PARTNERS_MAX = 8;
/** A use, and a contested key, are forgotten after this time. */
export const FORGET_MS = 600_000;
/** A lock's value is its holder's name or token. Sessions and most cached values are serialized, and counters begin at 0. */
const LOCK_VALUE = /^(?!0$)[\w:.@#+/=-]{0,100}$/;
/** Unless they are one of these, equal values come from caches that were filled in both datacenters. */
const FLAG = /^(.?|true|yes|ok|lock|locked)$/i;

export interface ContendingNode {
  readonly topology: { readonly datacenters: readonly unknown[] };
  readonly homes: { readonly table: HomeTable };
}

interface Use extends KeyName {
  readonly kind: ExclusiveKind;
  /** The value of a lock. */
  readonly value: string | undefined;
  readonly at: number;
  /** The estimated uses since the key was last contested. */
  count: number;
  group: string | undefined;
  /** The keys that its request has changed. */
  readonly keys: readonly string[];
}
/** The contested keys of one kind, database and prefix. */
interface Group extends KeyName {
  readonly kind: ExclusiveKind;
  /** When each was last contested. All nodes keep the first in byte order, so that they name the same ones. */
  readonly keys: Map<string, number>;
  at: number;
  uses: number;
  /** See `ContestedKeys.partners`. */
  readonly partners: Set<string>;
  /** One of the keys was incremented, so they were only being initialized. */
  areCounters: boolean;
}

export class Contention implements UseWatcher {
  samplesLeft = 0;
  readonly #node: ContendingNode;
  readonly #codec: Protocol["exclusiveUses"];
  readonly #parser: RequestParser;
  /** By key, oldest first. */
  readonly #uses = new Map<string, Use>();
  readonly #groups = new Map<string, Group>();
  /** The number of commands that a sample stands for. */
  #weight = 1;
  #now = 0;

  constructor(node: ContendingNode, protocol: Pick<Protocol, "exclusiveUses" | "createRequestParser">) {
    this.#node = node;
    this.#codec = protocol.exclusiveUses;
    this.#parser = protocol.createRequestParser({ maxRequestBytes: Infinity });
  }

  /** To be called a few times per second. */
  update(now: number): void {
    const canHaveHomes = this.#node.topology.datacenters.length > 1;
    this.#now = now;
    this.#weight = Math.max(1, 1 - this.samplesLeft / SAMPLES);
    this.samplesLeft = canHaveHomes && this.#codec !== undefined ? SAMPLES : 0;
    for (const [key, { at }] of this.#uses) {
      if (now - at < FORGET_MS) break;
      this.#uses.delete(key);
    }
    for (const [name, { keys, at }] of this.#groups) {
      if (now - at >= FORGET_MS) this.#groups.delete(name);
      for (const [key, at] of keys) if (now - at >= FORGET_MS) keys.delete(key);
    }
  }

  /** For the node's report; undefined if there are none. */
  get contested(): readonly ContestedKeys[] | undefined {
    const contested = [...this.#groups.values()].flatMap(
      ({ kind, database, key, keys, uses, areCounters, partners }) => {
        const homeless = [...keys.keys()].filter((key) => !this.#hasHome({ key, database }));
        const digests = homeless.map((key) => digestOf(key).slice(0, 8));
        if (areCounters || digests.length === 0) return [];
        return {
          kind,
          database,
          key,
          digests,
          uses: Math.round(uses),
          ...partners.size > 0 && { partners: [...partners] },
        };
      },
    );
    return contested.length > 0 ? contested : undefined;
  }

  begin(command: ClientCommand): ((effects: EffectList) => void) | undefined {
    const size = command.end - command.start;
    if (size === 0 || size > BYTES_MAX || command.kind === CommandKind.Lock) return undefined;
    this.samplesLeft -= Math.floor(size / SAMPLE_BYTES);
    const request = command.step === undefined ? command.request ?? this.#parse(command) : undefined;
    const judge = (request ?? command.step) && this.#codec!.judgeOf(request);
    return judge && ((list) => {
      const effects = list.byteCount > BYTES_MAX ? [] : list.decode().slice(0, EFFECTS_MAX);
      for (const effect of effects) {
        const kind = isWrite(effect) ? judge(effect, effects) : undefined;
        if (kind !== undefined) this.#remember(kind, effect, effects);
      }
    });
  }
  #parse({ bytes, start, end }: ClientCommand): Request | undefined {
    this.#parser.reset();
    return this.#parser.parse(bytes, start, end) < 0 ? undefined : this.#parser.request;
  }
  #remember(kind: ExclusiveKind, effect: Effect, all: readonly Effect[]): void {
    const { keys: [key], database } = effect;
    if (key === undefined || key.length > KEY_BYTES_MAX || isInternal(key) || this.#hasHome({ key, database })) return;
    const value = kind === "lock" ? this.#codec!.valueOf(effect) : undefined;
    if (kind === "lock" && (value === undefined || !LOCK_VALUE.test(value))) return;
    const last = this.#uses.get(key);
    const { count = 0, group } = last?.kind === kind && last.database === database ? last : {};
    this.#uses.delete(key);
    const keys = all.flatMap(({ keys }) => keys).filter(({ length }) => length <= KEY_BYTES_MAX).slice(0, PARTNERS_MAX);
    this.#uses.set(key, { kind, key, database, value, at: this.#now, count: count + this.#weight, group, keys });
    if (this.#uses.size > USES_MAX) this.#uses.delete(this.#uses.keys().next().value!);
  }
  #hasHome(key: KeyName): boolean {
    return this.#node.homes.table.ofName(key) !== undefined;
  }

  onMerged(entries: readonly Entry[]): void {
    if (this.#uses.size === 0) return;
    for (const { effects } of entries) {
      for (const effect of effects) {
        const use = this.#uses.get(effect.keys[0]!);
        if (use?.database !== effect.database || !isWrite(effect)) continue;
        if (use.kind === "lock" && effect.kind === EffectKind.Commutative) this.#groupOf(use).areCounters = true;
        else if (this.#contests(effect, use)) this.#add(use);
      }
    }
  }
  #contests(effect: Effect, { kind, value }: Use): boolean {
    if (kind === "pop") return effect.kind === EffectKind.Remove;
    if (kind === "drain") return effect.kind === EffectKind.Add;
    if (kind !== "lock") return true;
    const theirs = this.#codec!.valueOf(effect);
    return theirs !== undefined && (theirs !== value || FLAG.test(theirs));
  }
  #add(use: Use): void {
    const group = this.#groupOf(use);
    group.uses += use.count;
    use.count = 0;
    for (const prefix of use.keys.map(prefixOf)) {
      if (prefix !== group.key && group.partners.size < PARTNERS_MAX) group.partners.add(prefix);
    }
    group.keys.set(use.key, this.#now);
    if (group.keys.size > GROUP_KEYS_MAX) group.keys.delete([...group.keys.keys()].sort().at(-1)!);
  }
  /** If there are too many groups, a new one replaces the one that has been quiet for longest. */
  #groupOf(use: Use): Group {
    const { kind, database } = use;
    let group = this.#groups.get(use.group ??= `${kind} ${database} ${prefixOf(use.key)}`);
    if (group === undefined) {
      if (this.#groups.size === GROUPS_MAX) {
        this.#groups.delete([...this.#groups].reduce((a, b) => b[1].at < a[1].at ? b : a)[0]);
      }
      const key = prefixOf(use.key);
      group = { kind, database, key, keys: new Map(), at: 0, uses: 0, partners: new Set(), areCounters: false };
      this.#groups.set(use.group, group);
    }
    group.at = this.#now;
    return group;
  }
}

/**
 * The prefix that a key probably shares with the others of its lock or queue: the key without its last part, or up to
 * its first id. Both are in latin-1. The prefix is empty if the key begins with a byte that isn't printable.
 */
export function prefixOf(key: string): string {
  const parts = printableStartOf(textOfPrefix(key)).split(/(?<=[:/|#])/);
  const name = parts.findIndex((part) => /\p{L}/u.test(part));
  const id = parts.findIndex((part, i) => i > name && /^\{?(\d+\W*$|(?=.*\d)[\w-]{8})/.test(part));
  const hasFolder = name >= 0 && name < parts.length - 1;
  const prefix = hasFolder ? parts.slice(0, id).join("") : parts.join("").replace(/(?<=\p{L}\W?_?)[\d-]+$/u, "");
  return decodeLatin1(encode(prefix));
}

/** Whether an effect is a write of its own, rather than a description of another one. */
function isWrite(effect: Effect): boolean {
  return effect.kind !== EffectKind.Exact && !isNote(effect);
}
