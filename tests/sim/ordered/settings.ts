import { Consistency, consistencyNames } from "../../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../../core/system/random.ts";

export interface Settings {
  readonly datacenters: number;
  /** In each datacenter. Each has one replica of every replica set. */
  readonly racks: number;
  /** Of all requests. */
  readonly level: Consistency;
  /**
   * What a replica has after a crash. `file`: everything. `memory`: nothing. `datastore`: the data, because the
   * datastore is a process of its own, but not the log.
   */
  readonly storage: "file" | "memory" | "datastore";
  /**
   * `processes`: killed and frozen ones. `links`: lost connections. `one-pair`: two nodes can't talk to each other, while
   * all others can. `datastores`: datastores fail, but nodes and links don't. `datacenters`: cuts between them.
   * `all`: these, several cuts at once, one-way cuts, partitions, nodes that only hear, and power cuts.
   */
  readonly faults: "none" | "processes" | "links" | "one-pair" | "datastores" | "datacenters" | "all";
  /** The datastore has a journal: it knows what its data has of the log (`ReplicaJournal`). Only for `datastore`. */
  readonly hasJournal: boolean;
  /**
   * The file is flushed only now and then, so a replica has no vote after a crash, and a power cut undoes its last
   * changes. Only for `file`.
   */
  readonly isFlushedLate: boolean;
  /**
   * The default of real nodes: entries count when a background fsync has covered them. Any set of machines can lose
   * power, and a volume can go back to a snapshot. Only for `file`.
   */
  readonly syncsInBackground?: boolean;
  /** Faults come ten times as often, and every fourth message is slow. */
  readonly isStorm: boolean;
  /** Clients pause for up to 700 ms between requests, not for up to 50 ms. */
  readonly hasSlowClients: boolean;
  /** The logs keep few entries, so replicas that were down need copies of keys. */
  readonly hasShortLogs: boolean;
  /** Other datacenters get the entries that have left the logs. Otherwise they get the values of the changed keys. */
  readonly hasArchive: boolean;
  /** Datastores answer a little later, as a server does. */
  readonly hasSlowDatastores: boolean;
  /**
   * Values of up to 30 times what a log sends at once, over links that need time for them. So logs drop entries that
   * others lack, requests wait, and a single message can take longer than `primaryTimeout`.
   */
  readonly hasLargeValues: boolean;
  /** Datastores delete expired keys by themselves, and report it late. Only for `datastore`. */
  readonly hasExpiry: boolean;
  /** Clients add to streams, which refuse entries that come late. */
  readonly hasStreams: boolean;
  /** Clients of all datacenters increment and delete the same counters. */
  readonly hasResets: boolean;
  /** Datastores work on commands that take up to 600 ms, instead of freezing. */
  readonly hasSlowCommands: boolean;
  /** Nodes are busy: what happens within 2 ms is one tick, at whose end all messages leave. */
  readonly hasLongTicks: boolean;
  /** A few requests from one node move the primary there. */
  readonly hasMovingPrimaries?: boolean;
  /** Primaries answer reads under a lease. Clients read often, clocks drift, and nodes pause at any step. */
  readonly hasReadLeases?: boolean;
  /** All messages on a link take the same time. */
  readonly hasFixedDelays?: boolean;
  /** The least time that a message takes within a datacenter. Default: 0.1. */
  readonly rackDistanceMs?: number;
}

/** Three racks with files, and nothing else. Fixed runs name what differs. */
export const BASIC_SETTINGS: Settings = {
  datacenters: 1,
  racks: 3,
  level: Consistency.Quorum,
  storage: "file",
  faults: "none",
  hasJournal: false,
  isFlushedLate: false,
  isStorm: false,
  hasSlowClients: false,
  hasShortLogs: false,
  hasArchive: false,
  hasSlowDatastores: false,
  hasLargeValues: false,
  hasExpiry: false,
  hasStreams: false,
  hasResets: false,
  hasSlowCommands: false,
  hasLongTicks: false,
};

/** Every seed chooses its own settings. */
export function settingsOf(seed: number): Settings {
  const random = new SeededRandom(seed * 31 + 7);
  const pick = <T>(...values: readonly T[]) => values[random.below(values.length)]!;
  const racks = pick(2, 3, 3, 4, 5);
  const level = pick(Consistency.One, Consistency.Quorum);
  const storage = pick("file", "memory", "datastore");
  const onePair = racks > 2 ? "one-pair" : "processes";
  const faults = pick("none", "processes", "processes", "links", onePair, "all", "all", "all");
  const settings: Settings = {
    datacenters: 1,
    racks,
    level,
    storage,
    // The storage makes no difference as long as no process is killed. These runs test the datastores instead.
    faults: storage === "datastore" && faults !== "processes" && faults !== "all" ? "datastores" : faults,
    hasJournal: storage === "datastore" && seed % 3 !== 1,
    isFlushedLate: false,
    syncsInBackground: storage === "file" && seed % 19 > 3,
    isStorm: seed % 4 === 0,
    hasSlowClients: seed % 5 < 2,
    hasShortLogs: seed % 3 === 0,
    hasArchive: false,
    hasSlowDatastores: storage === "datastore" && seed % 2 === 0,
    hasLargeValues: seed % 5 > 1,
    hasExpiry: storage === "datastore" && seed % 4 !== 1 && seed % 5 < 3,
    hasStreams: seed % 4 === 1 || seed % 8 === 2,
    hasResets: false,
    hasSlowCommands: storage === "datastore" && seed % 5 < 2,
    hasLongTicks: seed % 7 === 0,
    hasMovingPrimaries: seed % 11 < 3,
    hasReadLeases: level === Consistency.Quorum && seed % 17 > 10,
  };
  if (seed % 4 !== 1) return settings;
  const own = settings.faults === "one-pair" ? "processes" : settings.faults;
  const several = {
    ...settings,
    datacenters: pick(2, 2, 3),
    racks: pick(1, 2, 3),
    level: pick(Consistency.One, Consistency.Quorum, Consistency.EachSafeQuorum),
    faults: pick("datacenters", own),
  };
  // A replica that was restarted has lost its archive, and doesn't know which keys were deleted before its log begins.
  const hasShortLogs = settings.hasShortLogs && several.faults === "datacenters";
  const hasResets = seed % 51 < 18;
  const hasArchive = hasShortLogs && (seed % 8 === 1 || (several.datacenters === 3 && !hasResets));
  const hasReadLeases = several.level === Consistency.Quorum && seed % 17 > 10;
  return { ...several, hasShortLogs, hasArchive, hasResets, hasReadLeases };
}

export function hasPowerFailures({ syncsInBackground = false, storage, level, faults }: Settings): boolean {
  return syncsInBackground && storage === "file" && level !== Consistency.One && ["processes", "all"].includes(faults);
}

export function describe(settings: Settings): string {
  const { datacenters, level, racks, storage, faults, isStorm, hasSlowClients, hasShortLogs } = settings;
  const details = [
    consistencyNames[level],
    datacenters > 1 && `${datacenters} datacenters`,
    `${racks} racks`,
    `storage: ${storage}${settings.hasJournal ? " with a journal" : ""}`,
    `faults: ${faults}`,
    settings.isFlushedLate && "flushed late",
    settings.syncsInBackground === true && "background fsyncs",
    isStorm && "storm",
    hasSlowClients && "slow clients",
    hasShortLogs && `short logs${settings.hasArchive ? " with an archive" : ""}`,
    settings.hasStreams && "streams",
    settings.hasResets && "resets",
    settings.hasExpiry && "expiry",
    settings.hasSlowDatastores && "slow datastores",
    settings.hasLargeValues && "large values",
    settings.hasSlowCommands && "slow commands",
    settings.hasLongTicks && "long ticks",
    settings.hasMovingPrimaries === true && "moving primaries",
    settings.hasReadLeases === true && "read leases",
  ];
  return details.filter((detail) => detail !== false).join(", ");
}
