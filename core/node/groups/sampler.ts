/**
 * Samples the keys that requests use: at the primary, and for cross-shard requests and pipelines at the coordinator. A
 * request that isn't sampled costs one decrement. The gap between samples follows the load, so their number per period
 * is bounded.
 */
import type { Protocol, RequestParser } from "../../frontend/protocol.ts";
import type { KeyTags } from "../../contracts/spanning.ts";
import type { PipelineSampler } from "../../coordinator/request_order.ts";
import type { ClientCommand, KeyName } from "../../effects/effect.ts";
import type { EffectList } from "../../effects/effect_list.ts";
import { decodeLatin1 } from "../../lib/bytes.ts";
import type { PendingOrder } from "../../pipeline/pending_order.ts";
import { KeyList, type Request, Routing } from "../../pipeline/request.ts";
import type { KeySampler, RunningSample } from "../../replication/replica/base/log_node.ts";
import type { UsageSample } from "../../reports/grouping_report.ts";
import { type Random, SeededRandom } from "../../system/random.ts";

/** The number of samples per period at a steady load. */
const SAMPLES = 256;
const KEYS_MAX = 32;
/** Longer keys are cut, which keeps their prefixes. */
export const KEY_BYTES_MAX = 200;
/** Larger effects aren't decoded for a sample. */
const EFFECT_BYTES_MAX = 64 * 1024;

/** True for the names that nodes give to their own keys and effects, such as `dynomite:message`. */
export function isInternal(key: string): boolean {
  return key.startsWith("dynomite:");
}

/** Chooses the requests to sample. The gaps are random, because applications repeat their requests in cycles. */
class Gaps {
  countdown = 1;
  #mean = 1;
  #samples = 0;
  #requests = 0;

  constructor(readonly random: Random) {}

  /** To be called when the countdown has ended. Returns the number of requests that this one stands for. */
  next(): number {
    const count = this.#mean;
    this.#requests += count;
    if (++this.#samples % SAMPLES === 0) this.#mean *= 4;
    this.#restart();
    return count;
  }
  endPeriod(): void {
    this.#mean = 1 + Math.floor(this.#requests / SAMPLES);
    this.#samples = this.#requests = 0;
    this.#restart();
  }
  #restart(): void {
    this.countdown = 1 + this.random.below(2 * this.#mean - 1);
  }
}

class Sample implements RunningSample {
  readonly keys = new Set<string>();
  isRunning = true;
  isBatch = false;
  /** True for a script whose commands the datastore hasn't shown, as a server can't. */
  needsEffects = false;
  /** True for a try that several requests share. Only the first of them is sampled. */
  isShared = false;
  pair: UsageSample["pair"];

  constructor(readonly database: number, readonly count: number, readonly protocol: Protocol) {}

  add(key: string): void {
    if (this.keys.size < KEYS_MAX && !isInternal(key)) this.keys.add(key.slice(0, KEY_BYTES_MAX));
  }
  executed(effects: EffectList): void {
    this.isRunning = false;
    if (!this.needsEffects || effects.byteCount > EFFECT_BYTES_MAX) return;
    for (const effect of effects.decode()) {
      // A deletion may be that of an unrelated key which has expired.
      if (!this.protocol.spanning!.locks.isDeletion(effect)) effect.keys.forEach((key) => this.add(key));
    }
  }
}

export class Sampler implements KeySampler, PipelineSampler {
  readonly gaps: { countdown: number };
  readonly #local: Gaps;
  /** Cross-shard requests are slow, so other requests would crowd them out of a common sample. */
  readonly #spanning: Gaps;
  readonly #pipelined: Gaps;
  readonly #protocol: Protocol;
  readonly #tags: KeyTags;
  readonly #parser: RequestParser;
  readonly #keys = new KeyList();
  #samples: Sample[] = [];
  #latest: Sample | undefined;
  /** The first write of a pair, until the next write arrives. */
  #unpaired: { readonly sample: Sample; readonly order: PendingOrder } | undefined;

  constructor(protocol: Protocol, tags: KeyTags) {
    const random = new SeededRandom(1);
    this.gaps = this.#local = new Gaps(random);
    this.#spanning = new Gaps(random);
    this.#pipelined = new Gaps(new SeededRandom(2));
    this.#protocol = protocol;
    this.#tags = tags;
    this.#parser = protocol.createRequestParser({ maxRequestBytes: Infinity });
  }

  begin(command: ClientCommand): RunningSample | undefined {
    const count = this.#local.next();
    const request = command.step === undefined ? command.request ?? this.#parse(command) : undefined;
    if (request === undefined) return undefined;
    const requests = this.#protocol.spanning!.countRequests(request);
    const sample = this.#latest = this.#open(command.database, count * requests);
    sample.isBatch = requests > 1;
    sample.isShared = this.#protocol.spanning!.tries.isShared(request);
    // The keys of MGET or DEL needn't be together.
    this.#addKeys(request, sample, request.command.routing === Routing.Split || sample.isShared ? 1 : KEYS_MAX);
    sample.needsEffects = this.#keys.hasScript && !sample.isShared;
    for (const { key } of command.watched?.keys ?? []) sample.add(key);
    return sample;
  }
  /** To be called with each command of a script, borrowed. */
  onScriptCommand(request: Request, index: number): void {
    const sample = this.#latest;
    if (sample?.isRunning !== true || (sample.isShared && index > 0)) return;
    sample.needsEffects = false;
    if (sample.keys.size < KEYS_MAX) this.#addKeys(request, sample, KEYS_MAX);
  }
  /** To be called with the keys of each cross-shard request. */
  add(keys: readonly KeyName[]): void {
    if (--this.#spanning.countdown > 0) return;
    const sample = this.#open(keys[0]!.database, this.#spanning.next());
    for (const { database, key } of keys) if (database === sample.database) sample.add(key);
  }
  onWrite(request: Request, order: PendingOrder): void {
    if (this.#unpaired !== undefined) this.#endPair(request, order);
    if (order.isFollowed && --this.#pipelined.countdown === 0) this.#beginPair(request, order);
  }
  #beginPair(request: Request, order: PendingOrder): void {
    const sample = new Sample(request.database, this.#pipelined.next(), this.#protocol);
    sample.isBatch = true;
    sample.pair = this.#addToPair(request, sample);
    this.#unpaired = { sample, order };
  }
  #endPair(request: Request, order: PendingOrder): void {
    const { sample, order: first } = this.#unpaired!;
    this.#unpaired = undefined;
    const isPair = order === first && this.#addToPair(request, sample) === sample.pair;
    if (isPair && sample.keys.size === 2) this.#samples.push(sample);
  }
  #addToPair(request: Request, sample: Sample): UsageSample["pair"] {
    this.#addKeys(request, sample, 1);
    const isTried = this.#keys.hasScript && this.#protocol.spanning!.runsAtCoordinator(request, this.#tags);
    return isTried ? "scripts" : "commands";
  }
  /** Ends a period, and returns its samples. */
  take(): UsageSample[] {
    this.#local.endPeriod();
    this.#spanning.endPeriod();
    this.#pipelined.endPeriod();
    this.#unpaired = undefined;
    return this.#samples.splice(0).filter(({ database, keys }) => database >= 0 && keys.size > 0)
      .map(({ database, keys, count, isBatch, pair, needsEffects, isShared }) => ({
        database,
        keys: [...keys],
        count,
        ...isBatch && { isBatch, pair },
        ...(needsEffects || isShared) && { isPartial: true },
      }));
  }

  #open(database: number, count: number): Sample {
    const sample = new Sample(database, count, this.#protocol);
    this.#samples.push(sample);
    return sample;
  }
  #parse({ bytes, start, end }: ClientCommand): Request | undefined {
    this.#parser.reset();
    return start < end && this.#parser.parse(bytes, start, end) === end ? this.#parser.request : undefined;
  }
  #addKeys(request: Request, sample: Sample, countMax: number): void {
    const keys = this.#keys;
    keys.clear();
    if (request.command.publishesTo === undefined) this.#protocol.findKeys(request, keys);
    for (const arg of keys.args.subarray(0, Math.min(keys.count, countMax))) {
      sample.add(decodeLatin1(request.arg(arg).subarray(0, KEY_BYTES_MAX)));
    }
  }
}

/**
 * Reduces samples to at most `countMax`, which stand for the omitted ones, too. Each kind of request gets an equal
 * share, so that a busy application doesn't hide a quiet one.
 */
export function thin(samples: readonly UsageSample[], countMax: number): readonly UsageSample[] {
  if (samples.length <= countMax) return samples;
  const kindOf = ({ keys, pair }: UsageSample) =>
    keys.length === 1 ? "" : `${pair ?? ""}+${/^[A-Za-z]{3,}/.exec(keys[0]!) ?? ""}`;
  const kinds = [...Map.groupBy(samples, kindOf).values()].sort((a, b) => a.length - b.length).slice(-countMax);
  const kept: UsageSample[] = [];
  for (const [i, kind] of kinds.entries()) {
    const share = Math.floor((countMax - kept.length) / (kinds.length - i));
    kept.push(...kind.length <= share ? kind : resample(kind, share));
  }
  return kept;
}
/** Divides the requests into `parts` equal parts, and picks a random request of each. */
function resample(samples: readonly UsageSample[], parts: number): UsageSample[] {
  const total = samples.reduce((sum, { count }) => sum + count, 0);
  const random = new SeededRandom(total);
  let [index, passed] = [0, 0];
  const picks = Array.from({ length: parts }, (_, part) => {
    const position = (part + random.next()) * total / parts;
    while (index < samples.length - 1 && passed + samples[index]!.count <= position) passed += samples[index++]!.count;
    return samples[index]!;
  });
  return [...Map.groupBy(picks, (sample) => sample)].map(([sample, { length }]) => ({
    ...sample,
    count: length * total / parts,
  }));
}
