/** What a replica may exchange with the other datacenters of its log, by the rules with `--only`. */
import type { KeyName } from "../../../effects/effect.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import type { SharedReplica } from "../base/shared.ts";
import { BarredKeys } from "./barred_keys.ts";

type Replica = Pick<SharedReplica, "node" | "replicaSet">;

/** Undefined if the datacenter may store all keys. */
export function barredFrom({ node }: Pick<Replica, "node">, datacenter: string): BarredKeys | undefined {
  const residency = node.homes?.residency;
  if (!residency?.has(datacenter, "barred")) return undefined;
  return new BarredKeys(residency, datacenter, {
    keysOf: (effect) => node.protocol.keysOf(effect),
    idleOn(key) {
      const { bytes, start, end } = node.keys.existsCommand(key);
      return bytes.slice(start, end);
    },
  });
}

/** The entries as the datacenter with this number may have them. */
export function entriesFor(replica: Replica, datacenter: number, entries: readonly Entry[]): readonly Entry[] {
  const barred = replica.node.homes?.residency && barredFrom(replica, replica.replicaSet.names![datacenter]!);
  return barred === undefined ? entries : entries.map((entry) => barred.withoutBarred(entry));
}

/** True if this datacenter or the other one may not store the key, so that its absence there means nothing. */
export function isBarredBetween({ node, replicaSet }: Replica, other: number, key: KeyName): boolean {
  const residency = node.homes?.residency;
  return residency !== undefined &&
    [replicaSet.datacenter, other].some((number) => residency.of(key, replicaSet.names![number]!) === "barred");
}

/** False if this log has the entries of `origin` without changes that `receiver` needs. */
export function mayRelay({ node, replicaSet }: Replica, origin: number, receiver: number): boolean {
  const { names, datacenter } = replicaSet;
  return node.homes?.residency?.mayRelay(names![datacenter]!, names![origin]!, names![receiver]!, names!) ?? true;
}
