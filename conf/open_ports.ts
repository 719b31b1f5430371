/** Ports that give everybody access to the data, and the options that close them. */
import { formatAddress, isLocal } from "../core/system/transport.ts";
import type { Conf } from "./schema.ts";
import { areWorkersAlone } from "./worker_conf.ts";

/** Returns a warning for each such port. */
export function findOpenPorts(conf: Conf): readonly string[] {
  const { dynListen, tlsCaFile, allowLegacyPeers } = conf;
  if (areWorkersAlone(conf)) return [];
  if (dynListen === undefined || isLocal(dynListen) || (tlsCaFile !== undefined && !allowLegacyPeers)) return [];
  const closing = tlsCaFile === undefined ? "set tls_ca_file" : "set allow_c_peers: false";
  const address = formatAddress(dynListen);
  return [
    `dyn_listen: every program that can connect to ${address} can read and change all data without a password: ` +
    `${closing}, or allow only the other nodes to connect`,
  ];
}
