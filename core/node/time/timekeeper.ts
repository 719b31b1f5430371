/**
 * Keeps a node's `ClusterClock` on the cluster's time: asks the peers for their clocks and times, and moves toward the
 * target that agreement.ts finds.
 *
 * Invariant: once confirmed, the time jumps only to where a majority is, in two consecutive rounds of questions. An old
 * answer may be from a clock that has been corrected since. Otherwise the time changes by at most `SLEW_RATE`.
 */
import { duration } from "../../lib/amounts.ts";
import { type ClockStatus, describeOffset } from "../../reports/clocks.ts";
import type { ClusterClock } from "../../system/clock.ts";
import type { Logger } from "../../system/logger.ts";
import {
  AGREEMENT_MS,
  distanceTo,
  findTarget,
  type Machine,
  offsetOf,
  type Reading,
  type Target,
} from "./agreement.ts";

/** The interval between rounds of questions. A sign of a jump starts one sooner, but at most one per `ROUND_MS`. */
const ASK_MS = 5_000;
/** The longest round trip whose answer is exact enough to be used. */
const ROUND_MS = 1_000;
const READING_MS_MAX = 3 * ASK_MS;
/** The largest correction without a jump, as a share of the time that passes. */
const SLEW_RATE = 0.01;

/** `askedAt` is on the monotonic clock of the node that asks. `time` is undefined unless it is confirmed. */
export interface TimeQuestion {
  readonly type: "time?";
  readonly askedAt: number;
  readonly time?: number | undefined;
}
export interface TimeAnswer {
  readonly type: "time";
  readonly askedAt: number;
  readonly time?: number | undefined;
  /** The wall clock of the machine that answers. */
  readonly clock: number;
}

/** A node that has a say in the time. The workers of a machine have one say together. */
export interface TimeMember {
  /** The `host:port` of the node, and of its machine's first worker. */
  readonly address: string;
  readonly machine: string;
  readonly datacenter: string;
}

export interface TimekeeperParts {
  readonly clock: ClusterClock;
  readonly logger: Pick<Logger, "warn" | "notice">;
  /** This node comes first. */
  members(): readonly TimeMember[];
  /** Returns false if the question can't be sent. */
  ask(address: string, question: TimeQuestion): boolean;
}

export class Timekeeper {
  readonly #parts: TimekeeperParts;
  /** The last answer of each peer, by address. */
  readonly #readings = new Map<string, Reading & { readonly askedAt: number }>();
  /** The machines whose clocks were last logged as wrong. */
  #wrong: ReadonlySet<string> = new Set();
  /** Undefined until the node knows its peers. */
  #updatedAt: number | undefined;
  #askedAt = -Infinity;
  /** The base of the machine's clock at the last round. */
  #askedClock = 0;
  /** Set while a jump waits for the round that began then. */
  #doubtedAt: number | undefined;

  constructor(parts: TimekeeperParts) {
    this.#parts = parts;
  }

  /** To be called when the node knows its peers, before it connects to them. */
  start(): void {
    const { clock } = this.#parts;
    [this.#updatedAt, this.#askedAt, this.#askedClock] = [clock.now(), clock.now(), this.#ownReading.clock];
  }
  /** To be called a few times per second, once the node has tried to connect to its peers. */
  update(): void {
    const { clock } = this.#parts;
    const hasStepped = Math.abs(this.#ownReading.clock - this.#askedClock) > AGREEMENT_MS;
    if (hasStepped || this.#sinceAskedMs >= ASK_MS) this.#askAll();
    const hasNews = clock.isUnconfirmed || this.#sinceAskedMs < ROUND_MS;
    if (!hasNews && clock.now() - this.#updatedAt! < ROUND_MS) return;
    if (this.#findMachines().length === 1) {
      clock.isUnconfirmed = false;
      clock.followMachine();
    }
    this.#adjust();
    this.#log();
  }
  onConnected(address: string): void {
    this.#readings.delete(address);
    this.#ask(address);
  }
  hasAnswered(address: string): boolean {
    return this.#readings.has(address);
  }

  /** The shortest of the latest round trips to the nodes of another datacenter; undefined if none has answered. */
  roundTripMsTo(datacenter: string): number | undefined {
    const readings = this.#parts.members().filter((member) => member.datacenter === datacenter)
      .flatMap(({ address }) => this.#readings.get(address) ?? []);
    return readings.length === 0 ? undefined : Math.ceil(Math.min(...readings.map(({ errorMs }) => 2 * (errorMs - 1))));
  }

  answer({ askedAt, time: theirs }: TimeQuestion): TimeAnswer {
    const { clock } = this.#parts;
    const time = this.#confirmedTime;
    // The peer has jumped, or this node's machine was paused with all its clocks.
    const differs = theirs !== undefined && (time === undefined || Math.abs(theirs - time) > AGREEMENT_MS);
    if (differs && this.#sinceAskedMs >= ROUND_MS) this.#askAll();
    return { type: "time", askedAt, time, clock: clock.machineWall() };
  }
  receive(address: string, { askedAt, time, clock }: TimeAnswer): void {
    const roundTripMs = this.#parts.clock.now() - askedAt;
    if (roundTripMs < 0 || roundTripMs > ROUND_MS) return;
    const answeredAt = askedAt + roundTripMs / 2;
    // The peer has rounded its times down.
    const errorMs = roundTripMs / 2 + 1;
    this.#readings.set(address, { askedAt, errorMs, clock: clock - answeredAt, time: time && time - answeredAt });
    // Each answer of a large cluster would otherwise cost a look at all of them.
    if (this.#parts.clock.isUnconfirmed || this.#doubtedAt !== undefined) this.#adjust();
  }

  get status(): ClockStatus {
    const { base, isUnconfirmed } = this.#parts.clock;
    const machines = this.#findMachines();
    const clocks = machines.flatMap(({ name, reading }) =>
      reading ? [{ name, offsetMs: offsetOf(reading, base) }] : []
    );
    const isWrong = ({ offsetMs }: { readonly offsetMs: number }) => Math.abs(offsetMs) > AGREEMENT_MS;
    return {
      isUnconfirmed,
      right: clocks.filter((one) => !isWrong(one)).map(({ name }) => name),
      wrong: clocks.filter(isWrong),
      offsetMsMax: Math.round(Math.max(...clocks.map(({ offsetMs }) => Math.abs(offsetMs)))),
    };
  }

  get #sinceAskedMs(): number {
    return this.#parts.clock.now() - this.#askedAt;
  }
  get #confirmedTime(): number | undefined {
    const { clock } = this.#parts;
    return clock.isUnconfirmed ? undefined : clock.wall();
  }
  get #ownReading(): Reading {
    const { clock } = this.#parts;
    const time = clock.isUnconfirmed ? undefined : clock.base;
    return { clock: clock.machineWall() - clock.now(), time, errorMs: 1 };
  }
  #ask(address: string): void {
    const question = { type: "time?", askedAt: this.#parts.clock.now(), time: this.#confirmedTime } as const;
    if (!this.#parts.ask(address, question)) this.#readings.delete(address);
  }
  #askAll(): void {
    const [self, ...others] = this.#parts.members();
    [this.#askedAt, this.#askedClock] = [this.#parts.clock.now(), this.#ownReading.clock];
    for (const [address, { askedAt }] of this.#readings) {
      if (this.#askedAt - askedAt > READING_MS_MAX) this.#readings.delete(address);
    }
    for (const { address, machine } of others) if (machine !== self!.machine) this.#ask(address);
  }
  /** Uses only the answers to questions from `since` on. */
  #findMachines(since = -Infinity): Machine[] {
    const byMachine = Map.groupBy(this.#parts.members(), ({ machine }) => machine);
    return [...byMachine].map(([name, workers], index) => {
      const answers = workers.flatMap(({ address }) => this.#readings.get(address) ?? []);
      const reading = index === 0 ? this.#ownReading : answers.find(({ askedAt }) => askedAt >= since);
      return { name, datacenter: workers[0]!.datacenter, reading };
    });
  }

  #adjust(): void {
    if (this.#updatedAt === undefined) return;
    const { clock } = this.#parts;
    const slewMs = SLEW_RATE * (clock.now() - this.#updatedAt);
    this.#updatedAt = clock.now();
    const machines = this.#findMachines();
    if (machines.length === 1) return;
    const target = findTarget(machines);
    const distance = distanceTo(target, clock.base);
    const isFar = Math.abs(distance) > AGREEMENT_MS;
    if (clock.isUnconfirmed) {
      clock.isUnconfirmed = !target.isConfirmed;
      return isFar ? this.#jumpTo(target) : clock.slewTo(clock.base + distance);
    }
    if (isFar && target.mayJump) return this.#jumpIfRepeated();
    this.#doubtedAt = undefined;
    clock.slewTo(clock.base + Math.sign(distance) * Math.min(Math.abs(distance), slewMs));
  }
  #jumpIfRepeated(): void {
    const { clock } = this.#parts;
    if (this.#doubtedAt === undefined || clock.now() - this.#doubtedAt > ROUND_MS) {
      this.#doubtedAt = clock.now();
      return this.#askAll();
    }
    const target = findTarget(this.#findMachines(this.#doubtedAt));
    if (!target.mayJump || Math.abs(distanceTo(target, clock.base)) <= AGREEMENT_MS) return;
    this.#doubtedAt = undefined;
    this.#jumpTo(target);
    // The questions tell the others to look, too.
    this.#askAll();
  }
  #jumpTo({ min, max }: Target): void {
    const { clock, logger } = this.#parts;
    const ms = (min + max) / 2 - clock.base;
    clock.jumpTo(clock.base + ms);
    logger.warn("this node has set its time {direction} by {distance}, to {time}, following the cluster's clocks", {
      direction: ms > 0 ? "forward" : "back",
      distance: duration(Math.abs(ms)),
      time: new Date(clock.wall()).toISOString(),
    });
  }

  #log(): void {
    const { logger } = this.#parts;
    const { right, wrong } = this.status;
    for (const { name, offsetMs } of wrong) {
      if (this.#wrong.has(name)) continue;
      logger.warn("the clock of {node} is {offset} the cluster's time; synchronize the clocks", {
        node: name,
        offset: describeOffset(offsetMs),
      });
    }
    for (const node of right) if (this.#wrong.has(node)) logger.notice("the clock of {node} is right again", { node });
    this.#wrong = new Set(wrong.map(({ name }) => name));
  }
}
