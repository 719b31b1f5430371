/**
 * Monitors the links to the other datacenters: detects when one is unreachable, reports that to the peers and in the
 * node log, and provides the status for operators (core/reports/datacenter_status.ts).
 */
import type { Clock } from "../system/clock.ts";
import {
  type DatacenterBacklog,
  type DatacenterLink,
  type DatacenterStatus,
  datacenterStatus,
  SILENCE_MS,
  sumOfBacklogs,
  type Unsent,
} from "../reports/datacenter_status.ts";
import type { NodeReport } from "../reports/node_report.ts";
import type { Logger } from "../system/logger.ts";
import type { RemoteOutages } from "./remote_outages.ts";
import { addressOf } from "../system/transport.ts";

/** A datacenter that has been silent for this long is probed, at this same interval. */
const PROBE_MS = 1_000;
/** The interval between reports to the peers during an outage and the recovery. */
const REPORT_MS = 1_000;
/** An outage is logged after this time, when the peers have reported their view, and still within 5 s. */
const LOG_AFTER_MS = SILENCE_MS + REPORT_MS;
/** The delay before the first progress line of a recovery, and the interval to the next, which doubles each time. */
const FIRST_PROGRESS_MS = 2 * REPORT_MS;
const PROGRESS_MS = 10_000;
/** Two datacenters are in sync once all missing writes are younger than this, and their nodes had time to report. */
const EQUAL_MS = 1_000;
const EQUAL_AFTER_MS = 3 * REPORT_MS;
/** A longer gap between updates means that this process was paused. It then gets this long to read pending input. */
const PAUSE_MS = 1_000;

interface RingNode {
  readonly host: string;
  readonly port: number;
  readonly datacenter: string;
  readonly rack: string;
  readonly tokens: readonly number[];
}
interface WatchedPeer {
  readonly up: boolean;
  readonly report: Pick<NodeReport, "links" | "unsent"> | undefined;
  readonly pool: { readonly lastByteAt: number; probe(): void };
}

/** What the watch uses of a node. */
export interface WatchingNode<N extends RingNode = RingNode> {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly parts: { readonly remoteOutages?: RemoteOutages | undefined };
  readonly ring: { readonly latest: { readonly nodes: readonly N[]; readonly local: N } };
  readonly peers: { find(address: string): WatchedPeer | undefined };
  readonly logs: {
    readonly status: {
      heardAt(node: N): number;
      backlogOf(datacenter: string, cutMs: number): DatacenterBacklog | undefined;
    };
  };
  /** Sends the other nodes a report, with the links of this one. */
  tellPeers(): void;
}

/** "reached": healthy. "cut": unreachable. "recovering": reachable again, and exchanging the missed writes. */
type Phase = "reached" | "cut" | "recovering";

class Watch {
  phase: Phase = "reached";
  heardAt: number;
  probedAt = -Infinity;
  /** When the datacenter was last heard before the outage, and first heard after it. */
  cutAt = 0;
  backAt = 0;
  /** The peak number of writes in the backlog since `cutAt`. */
  waited = 0;
  /** What was last logged about this outage, and when. */
  logged: "nothing" | "outage" | "exceeded log" | "recovery" = "nothing";
  loggedAt = 0;
  progressMs = PROGRESS_MS;

  constructor(now: number) {
    this.heardAt = now;
  }
}

export class DatacenterWatches<N extends RingNode> {
  readonly #node: WatchingNode<N>;
  readonly #watches = new Map<string, Watch>();
  #updatedAt = -Infinity;
  #resumedAt = -Infinity;
  #toldAt = -Infinity;
  /** The addresses of the nodes that can't be reached. */
  #cutOff: ReadonlySet<string> = new Set();

  constructor(node: WatchingNode<N>) {
    this.#node = node;
  }

  /** To be called a few times per second. */
  update(): void {
    const { clock, ring: { latest: { nodes, local } } } = this.#node;
    const now = clock.now();
    if (now - this.#updatedAt > PAUSE_MS) this.#resumedAt = now;
    this.#updatedAt = now;
    const datacenters = Map.groupBy(nodes.filter(({ datacenter }) => datacenter !== local.datacenter), datacenterOf);
    for (const name of this.#watches.keys()) if (!datacenters.has(name)) this.#watches.delete(name);
    for (const [name, members] of datacenters) {
      let watch = this.#watches.get(name);
      if (watch === undefined) this.#watches.set(name, watch = new Watch(now));
      this.#listen(name, members, watch, now);
    }
    const cutOff = [...datacenters].flatMap(([name, members]) =>
      this.#watches.get(name)!.phase === "cut" ? members : []
    );
    this.#cutOff = new Set(cutOff.map(addressOf));
    const isTelling = this.#watches.values().some(({ phase }) => phase !== "reached");
    if (isTelling && now - this.#toldAt >= REPORT_MS) this.#tell(now);
    for (const [name, watch] of this.#watches) this.#log(name, watch, now);
  }
  #tell(now: number): void {
    this.#toldAt = now;
    this.#node.tellPeers();
  }
  #peerOf(node: N): WatchedPeer | undefined {
    return this.#node.peers.find(addressOf(node));
  }

  #listen(name: string, members: readonly N[], watch: Watch, now: number): void {
    const { logs, peers, parts: { remoteOutages } } = this.#node;
    for (const member of members) {
      watch.heardAt = Math.max(
        watch.heardAt,
        this.#peerOf(member)?.pool.lastByteAt ?? -Infinity,
        logs.status.heardAt(member),
      );
      // Hearing from one node is enough.
      if (now - watch.heardAt < PROBE_MS / 2) break;
    }
    remoteOutages?.heard(name, watch.heardAt);
    const silentMs = now - this.#resumedAt < PAUSE_MS ? 0 : now - watch.heardAt;
    if (silentMs >= PROBE_MS && now - watch.probedAt >= PROBE_MS) {
      watch.probedAt = now;
      for (const member of members) this.#peerOf(member)?.pool.probe();
    }
    if (watch.phase !== "cut" && silentMs >= SILENCE_MS) {
      // A second outage counts as part of the first, unless the datacenters were in sync in between.
      if (watch.phase === "reached") {
        watch.cutAt = watch.heardAt;
        watch.waited = 0;
      }
      watch.phase = "cut";
      watch.logged = "nothing";
      watch.progressMs = PROGRESS_MS;
      remoteOutages?.cut(name);
      this.#tell(now);
    } else if (watch.phase === "cut" && now - watch.heardAt < SILENCE_MS) {
      watch.phase = "recovering";
      watch.backAt = now;
      remoteOutages?.reached(name, (peer) => peers.find(peer)?.up === true);
      this.#tell(now);
    }
  }

  /** The links of this node, for its report. Those without an outage are left out. */
  get links(): readonly DatacenterLink[] {
    return [...this.#watches].flatMap(([name, watch]) => this.#linkOf(name, watch) ?? []);
  }
  #linkOf(datacenter: string, watch: Watch): DatacenterLink | undefined {
    const { phase, heardAt, cutAt } = watch;
    if (phase === "reached") return undefined;
    const now = this.#node.clock.now();
    const backlog = this.#node.logs.status.backlogOf(datacenter, now - cutAt);
    watch.waited = Math.max(watch.waited, backlog?.writes ?? 0);
    return { datacenter, silentMs: phase === "cut" ? Math.round(now - heardAt) : 0, backlog, waited: watch.waited };
  }
  /** The backlog of each reachable datacenter, for the ranges that this node is the primary of. */
  get unsent(): NodeReport["unsent"] {
    const entries = [...this.#watches].flatMap(([name, { phase }]) => {
      const backlog = phase === "reached" && this.#node.logs.status.backlogOf(name, 0);
      return backlog ? [[name, { writes: backlog.writes, ms: Math.round(backlog.ms) }] as const] : [];
    });
    return entries.length > 0 ? Object.fromEntries(entries) : undefined;
  }
  /** A datacenter's backlog, summed over the live local nodes; undefined unless all of them report theirs. */
  unsentTo(name: string): Unsent | undefined {
    const { nodes, local } = this.#node.ring.latest;
    const others = nodes.filter((node) =>
      node !== local && node.datacenter === local.datacenter && this.#peerOf(node)?.up
    );
    const all = [this, ...others.map((node) => this.#peerOf(node)!.report)].map((one) => one?.unsent?.[name]);
    if (!all.every((one) => one !== undefined)) return undefined;
    return all.reduce((a, b) => ({ writes: a.writes + b.writes, ms: Math.max(a.ms, b.ms) }));
  }
  /** The node is in a datacenter that this one can't reach. */
  isCutOff(address: string): boolean {
    return this.#cutOff.has(address);
  }

  /** The status of each datacenter that is unreachable or recovering. */
  get statuses(): readonly DatacenterStatus[] {
    return [...this.#watches].flatMap(([name, watch]) => this.#statusOf(name, watch) ?? []);
  }
  #statusOf(name: string, watch: Watch): DatacenterStatus | undefined {
    const { here, there } = this.#linksWith(name, watch);
    const { phase, backAt, cutAt } = watch;
    return datacenterStatus({ name, here, there, outageMs: phase === "recovering" ? backAt - cutAt : undefined });
  }
  #linksWith(name: string, watch: Watch) {
    const { nodes, local } = this.#node.ring.latest;
    const linkTo = (node: N, datacenter: string) =>
      this.#peerOf(node)?.report?.links.find((link) => link.datacenter === datacenter);
    const others = nodes.filter((node) => node !== local && this.#peerOf(node)?.up);
    const here = others.filter(({ datacenter }) => datacenter === local.datacenter)
      .map((node) => ({ node: addressOf(node), link: linkTo(node, name) }));
    return {
      here: [{ node: addressOf(local), link: this.#linkOf(name, watch) }, ...here],
      there: others.filter(({ datacenter }) => datacenter === name)
        .flatMap((node) => linkTo(node, local.datacenter) ?? []),
    };
  }

  #log(name: string, watch: Watch, now: number): void {
    if (watch.phase === "cut") this.#logOutage(name, watch, now);
    else if (watch.phase === "recovering") this.#logRecovery(name, watch, now);
  }
  #logOutage(name: string, watch: Watch, now: number): void {
    if (now - watch.heardAt < LOG_AFTER_MS || watch.logged === "exceeded log") return;
    const next = this.#linkOf(name, watch)?.backlog?.exceedsLog === true ? "exceeded log" : "outage";
    if (watch.logged === next) return;
    watch.logged = next;
    this.#node.logger.warn("{status}", fieldsOf(this.#statusOf(name, watch)!));
  }
  #logRecovery(name: string, watch: Watch, now: number): void {
    const { here, there } = this.#linksWith(name, watch);
    const backlogs = [...here.map(({ link }) => link), ...there].flatMap((link) => link?.backlog ?? []);
    const left = sumOfBacklogs(backlogs);
    const status = this.#statusOf(name, watch)!;
    // Other nodes of this datacenter may need a few more seconds.
    const isReached = status.state === "recovering";
    const isEqual = isReached && left.ms < EQUAL_MS && left.keysCopied === undefined;
    const waitMs = watch.logged === "recovery" || !isReached ? watch.progressMs : FIRST_PROGRESS_MS;
    if (watch.logged !== "nothing" && now - Math.max(watch.loggedAt, watch.backAt) >= waitMs) {
      if (watch.logged === "recovery") watch.progressMs *= 2;
      watch.logged = "recovery";
      watch.loggedAt = now;
      this.#node.logger.notice("{status}", fieldsOf(status));
    }
    if (!isEqual || now - watch.backAt < EQUAL_AFTER_MS) return;
    watch.phase = "reached";
    this.#tell(now);
    // Without replication logs, nothing brings the datacenters back in sync.
    if (watch.logged === "nothing" || backlogs.length === 0) return;
    const [first, second] = [this.#node.ring.latest.local.datacenter, name].sort();
    const fields = { category: "peers", datacenter: name, first, second };
    this.#node.logger.notice("{first} and {second} are in sync again", fields);
  }
}

function fieldsOf({ name, state, writes, text }: DatacenterStatus) {
  return { category: "peers", datacenter: name, state, writes, status: text };
}
function datacenterOf({ datacenter }: RingNode): string {
  return datacenter;
}
