/** What a configuration leaves unprotected, and the options that change that. */
import { Consistency, describeTwoRacks } from "../../core/pipeline/consistency.ts";
import { type Address, formatAddress, isLocal } from "../../core/system/transport.ts";
import { peerAccessOf, whyPeersAreRefused } from "./peer_access.ts";
import type { Conf } from "./schema.ts";
import { areWorkersAlone } from "./worker_conf.ts";

/** Returns a warning if the peer port gives every program access to the data, or keeps the other nodes out. */
export function findOpenPorts(conf: Conf): readonly string[] {
  const { dynListen, tlsCaFile, insecure, allowLegacyPeers } = conf;
  if (areWorkersAlone(conf) || dynListen === undefined || isLocal(dynListen)) return [];
  const access = peerAccessOf(conf);
  if (access === "authenticated") return [];
  if (access !== "everyone") return [`dyn_listen: ${whyPeersAreRefused[access]}`];
  const closing = tlsCaFile !== undefined || (allowLegacyPeers && !insecure)
    ? "set allow_c_peers: false"
    : "set secret or tls_ca_file";
  const address = formatAddress(dynListen);
  return [
    `dyn_listen: every program that can connect to ${address} can read and change all data without a password: ` +
    `${closing}, or allow only the other nodes to connect`,
  ];
}

/** One line each about what a failure can lose, what it stops, and what other machines can do, where that applies. */
export function findWeaknesses(conf: Conf): readonly string[] {
  const { server, listen, listenTls, statsListen, dynSeeds, enableGossip, dynSeedProvider } = conf;
  const hasPeers = dynSeeds.length > 0 || enableGossip || dynSeedProvider !== "simple_provider";
  const isOpen = (address: Address | undefined) => address !== undefined && !isLocal(address) && !conf.insecure;
  const hasOpenClients = isOpen(listen) || (isOpen(listenTls) && conf.tlsClientCaFile === undefined);
  const racks = new Set(
    [conf, ...dynSeeds].filter((one) => one.datacenter === conf.datacenter).map(({ rack }) => rack),
  );
  const twoRacks = describeTwoRacks(conf.datacenter, racks.size, {
    read: conf.readConsistency,
    write: conf.writeConsistency,
  });
  const lines = {
    "not durable": [
      server.kind === "embedded" && server.path === undefined && "the data is only in memory (--data)",
      hasPeers && conf.writeConsistency === Consistency.One && "a write waits for only one replica (write_consistency)",
    ],
    "not fault-tolerant": [twoRacks && `${twoRacks.text}. ${twoRacks.remedy}`],
    "local only": [
      hasOpenClients && (conf.requirepass ?? conf.aclFile) === undefined &&
      "clients on other machines are refused without a password (requirepass, or insecure)",
    ],
    "not protected": [
      isOpen(statsListen) && conf.adminToken === undefined &&
      "every user of this machine can administer the node (admin_token)",
    ],
  };
  return Object.entries(lines).flatMap(([name, texts]) =>
    texts.some(Boolean) ? `${name}: ${texts.filter(Boolean).join("; ")}` : []
  );
}
