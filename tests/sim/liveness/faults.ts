/** The faults, and what `status` may call each. None of them ever ends. */
import { PACKET_BYTES, type Path } from "../../support/sim_packets.ts";
import { FOREVER_MS } from "../../support/sim_process.ts";
import type { SimRedis } from "../../support/sim_redis.ts";
import type { Machine } from "../operator/machine.ts";
import type { Layout } from "../operator/world.ts";
import { BULK_BYTES_PER_SECOND } from "./workload.ts";
import type { LivenessWorld } from "./world.ts";

export const DOWN = "is down";
const BROKEN_LINK = "has a broken link";
const WRONG_NODE = "another node answers at its address";
const DATASTORE_DOWN = "its datastore is down";
const FAILED_DISK = "its disk has failed";
const SLOW_DISK = "its disk is slow";
const SLOW = "is slow";
const SLOW_SERVER = "its datastore answers after";
const UNSTABLE = "is unstable";
export const LEFT_BEHIND = "can't keep up";

export interface Target {
  readonly world: LivenessWorld;
  readonly victim: Machine;
  /** A healthy replica of the victim's shard: the primary, if that is healthy. */
  readonly other: Machine;
  /** All victims of the run. */
  readonly victims: readonly Machine[];
}

export interface Fault {
  /** `status` must say one of these about the victim. */
  readonly phrases: readonly string[];
  /** The nodes can overcome it entirely, so `status` may also say nothing. */
  readonly isCurable?: true;
  /** It is between the victim and `other`, so `status` may blame either. */
  readonly isMutual?: true;
  readonly needsBulkLoad?: true;
  /** The only load with which it is a fault. */
  readonly load?: "light" | "busy";
  /** What it requires of the layout. */
  readonly needs?: Partial<Pick<Layout, "store" | "copies">>;
  inject(target: Target): void;
}

const FLAP_MS = 2_000;

const table = {
  "killed": { phrases: [DOWN], inject: ({ victim }) => victim.kill() },
  "powered-off": {
    phrases: [DOWN],
    inject(target) {
      drop(target, () => true);
      target.victim.kill();
    },
  },
  "frozen": { phrases: [DOWN], inject: (target) => block(target, FOREVER_MS) },
  "isolated": { phrases: [DOWN], inject: (target) => drop(target, () => true) },
  "inbound-dropped": {
    phrases: [BROKEN_LINK],
    inject: (target) => drop(target, ({ to, opener }) => to === target.victim.host && opener !== to),
  },
  "outbound-dropped": {
    phrases: [BROKEN_LINK, DOWN],
    inject: (target) => drop(target, ({ from, opener }) => from === target.victim.host && opener === from),
  },
  "inbound-forgotten": forgetting(({ opener }, { victim }) => opener !== victim.host),
  "outbound-forgotten": forgetting(({ opener }, { victim }) => opener === victim.host),
  "some-forgotten": forgetting((_, { world }) => world.chance(0.4)),
  // In the next three, connections still open.
  "receives-no-data": {
    phrases: [BROKEN_LINK],
    inject: (target) => drop(target, ({ to }, bytes) => bytes > 0 && to === target.victim.host),
  },
  "sends-no-data": {
    phrases: [BROKEN_LINK, DOWN],
    inject: (target) => drop(target, ({ from }, bytes) => bytes > 0 && from === target.victim.host),
  },
  "one-way-link": {
    phrases: [BROKEN_LINK],
    isMutual: true,
    inject(target) {
      const end = target.world.pick(["from", "to"] as const);
      drop(target, (path, bytes) => bytes > 0 && path[end] === target.other.host);
    },
  },
  "link-cut": {
    phrases: [BROKEN_LINK],
    isMutual: true,
    inject: (target) => drop(target, (path) => touches(path, target.other)),
  },
  // The next two are partial partitions from the Omni-Paxos paper. Together, they leave the best log on a node that
  // reaches no majority.
  "reaches-one-node": {
    phrases: [BROKEN_LINK],
    needs: { copies: 5 },
    inject: (target) => dropExcept(target, [target.other, ...target.victims]),
  },
  "cut-off-then-killed": {
    phrases: [DOWN],
    needs: { copies: 5 },
    inject(target) {
      dropExcept(target, target.victims);
      target.world.clock.after(400, () => target.victim.kill());
    },
  },
  "large-packets-dropped": {
    phrases: [BROKEN_LINK, UNSTABLE, LEFT_BEHIND],
    inject: (target) => drop(target, (_, bytes) => bytes > PACKET_BYTES),
  },
  "low-bandwidth": {
    phrases: [LEFT_BEHIND, SLOW],
    needsBulkLoad: true,
    load: "light",
    inject: ({ world, victim }) => world.network.packets.limit(victim.host, 0.6 * BULK_BYTES_PER_SECOND),
  },
  "packet-loss": {
    phrases: [SLOW, UNSTABLE],
    inject({ world, victim }) {
      world.network.packets.rules.push((path, bytes) => {
        if (bytes === 0 || !touches(path, victim)) return 0;
        // The retransmission timeout doubles with each loss.
        let delayMs = 0;
        while (world.chance(0.2)) delayMs = 2 * delayMs + 200;
        return delayMs;
      });
    },
  },
  "flapping-link": {
    phrases: [UNSTABLE, DOWN],
    inject({ world: { network, clock }, victim }) {
      const start = clock.now();
      network.packets.rules.push((path) =>
        touches(path, victim) ? Math.max(0, FLAP_MS - (clock.now() - start) % (2 * FLAP_MS)) : 0
      );
    },
  },
  "flapping": { phrases: [UNSTABLE, DOWN], inject: (target) => blockRepeatedly(target, FLAP_MS, 2 * FLAP_MS) },
  "slow-cpu": {
    phrases: [SLOW],
    inject(target) {
      const periodMs = target.world.pick([110, 230, 470]);
      blockRepeatedly(target, 0.9 * periodMs, periodMs);
    },
  },
  "cpu-limit": { phrases: [SLOW], load: "busy", inject: ({ victim }) => victim.process!.cpuLimit = 0.25 },
  // Most writes have two steps.
  "slow-disk": onDisk([SLOW_DISK], (step, target) => step.startsWith("write") && block(target, 50)),
  "hanging-fsync": {
    phrases: [SLOW_DISK],
    needs: { store: "file" },
    inject(target) {
      const disk = target.victim.volume.store.disk!;
      disk.delay = () => new Promise(() => {});
      // Only a synchronous fsync gets this far.
      disk.onStep = (step) => step.startsWith("flush") && block(target, FOREVER_MS);
    },
  },
  "failed-disk": onDisk([FAILED_DISK], () => {
    throw Object.assign(new Error("Input/output error (os error 5)"), { code: "EIO" });
  }),
  // Under load, the nodes' own queues explain the shorter delays.
  "slow-server": onServer([SLOW_SERVER], (redis, world) => {
    redis.lateMs = redis.cpuMsPerByte > 0 ? 200 : world.pick([60, 100, 200]);
  }),
  "hung-server": onServer([DATASTORE_DOWN], (redis) => redis.delayMs = FOREVER_MS),
  // A slow reply makes the nodes query their servers' slow logs, and the server hangs during that query.
  "late-then-hung-server": onServer([DATASTORE_DOWN], (redis, world) => {
    redis.lateMs = 50;
    redis.slow = { name: "slowlog|get", ms: FOREVER_MS, runs: 0 };
    // A follower's server may never delay a client's reply.
    world.clock.after(2_000, () => redis.delayMs = FOREVER_MS);
  }),
  // They hang at all nodes. The victim pauses once, so that its links have to be opened again.
  "hanging-lookups": {
    phrases: [BROKEN_LINK, UNSTABLE],
    isCurable: true,
    inject(target) {
      target.world.names.isHanging = true;
      block(target, 3_000);
    },
  },
  "wrong-node": {
    phrases: [WRONG_NODE],
    inject({ world, victim, other }) {
      victim.kill();
      world.names.records.set(victim.host, world.ipOf(other));
    },
  },
} satisfies Record<string, Fault>;

export type FaultName = keyof typeof table;
export const faults: Readonly<Record<FaultName, Fault>> = table;

function touches({ from, to }: Path, { host }: Machine): boolean {
  return from === host || to === host;
}
/** Drops the matching packets from and to the victim. */
function drop({ world, victim }: Target, matches: (path: Path, bytes: number) => boolean): void {
  world.network.packets.rules.push((path, bytes) => touches(path, victim) && matches(path, bytes) ? Infinity : 0);
}
function dropExcept(target: Target, reachable: readonly Machine[]): void {
  drop(target, (path) => !reachable.some((machine) => machine !== target.victim && touches(path, machine)));
}
/** A firewall loses the state of existing connections. New ones work. */
function forgetting(matches: (path: Path, target: Target) => boolean): Fault {
  return {
    // A connection that only forwards requests is replaced after their timeout. Until then, its far end seems down.
    phrases: [BROKEN_LINK, UNSTABLE, "is down: no reply"],
    isCurable: true,
    inject(target) {
      const { connects } = target.world.network;
      const isForgotten: boolean[] = [];
      drop(target, (path) => path.connection < connects && (isForgotten[path.connection] ??= matches(path, target)));
    },
  };
}

function block({ victim }: Target, ms: number): void {
  victim.process!.block(ms);
}
function blockRepeatedly(target: Target, ms: number, periodMs: number): void {
  block(target, ms);
  target.world.clock.every(periodMs, () => block(target, ms));
}

function onDisk(phrases: readonly string[], onStep: (step: string, target: Target) => void): Fault {
  return {
    phrases,
    needs: { store: "file" },
    inject: (target) => target.victim.volume.store.disk!.onStep = (step) => onStep(step, target),
  };
}
function onServer(phrases: readonly string[], inject: (redis: SimRedis, world: LivenessWorld) => void): Fault {
  return {
    phrases,
    needs: { store: "redis" },
    inject: ({ world, victim }) => inject(victim.volume.store.redis!, world),
  };
}
