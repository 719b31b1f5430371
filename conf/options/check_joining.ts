/** Validates combinations of the options in the group "Joining". */
import { formatAddress, isLocal } from "../../core/system/transport.ts";
import type { TlsFindings } from "./check_tls.ts";
import type { ConfField, Values } from "./schema.ts";

export function checkJoining(
  values: Values,
  isSet: (field: ConfField) => boolean,
  { problem, noEffect }: TlsFindings,
): void {
  const { host, join, secret, spare, insecure, tlsCaFile, secureServerOption: security = "none" } = values;
  if (secret !== undefined || host !== undefined) {
    const text = "can't be combined with secret or host, which encrypt all links between nodes";
    if (tlsCaFile !== undefined) problem("tlsCaFile", text);
    else if (security !== "none") problem("secureServerOption", text);
  }
  if (!("host" in values)) return;
  if (host === undefined) {
    if (isSet("join")) problem("join", "requires host (--host), the name under which other nodes reach this one");
    for (const field of ["copies", "spare", "replaceAfterMs", "newCluster"] as const) noEffect(field, "host isn't set");
    return;
  }
  if (join !== undefined && "secret" in values && secret === undefined) {
    problem("join", "requires secret (--secret-file), which all nodes share");
  }
  if (spare && !isSet("join")) problem("spare", "requires join");
  if (spare === false && values.replaceAfterMs) problem("replaceAfterMs", "requires spare");
  for (const field of ["tokens", "workerTokens", "dynSeeds", "dynSeedProvider"] as const) {
    if (isSet(field)) problem(field, "can't be combined with host: the cluster chooses the tokens and knows its nodes");
  }
  for (const [field, needed] of [["replication", "ordered"], ["enableGossip", true]] as const) {
    if (isSet(field) && values[field] !== needed) problem(field, `expected ${needed} with host, got ${values[field]}`);
  }
  const { workers = 1, server, adoptData = [] } = values;
  if (workers > 1 && server?.kind === "embedded" && server.path === undefined) {
    problem("workers", "requires --data FILE with host, so that a worker keeps its place when it restarts");
  }
  if (workers > 1 && adoptData.length > 0) {
    problem("adoptData", "can't be combined with host and workers; use dynomite backup and dynomite restore");
  }
  const hasPassword = isSet("requirepass") || isSet("aclFile");
  const ports = [
    ["listen", hasPassword, "--password"],
    ["listenTls", hasPassword || isSet("tlsClientCaFile"), "--password"],
    ["statsListen", isSet("adminToken"), "--token"],
  ] as const;
  for (const [field, isProtected, flag] of ports) {
    const address = values[field];
    if (insecure !== false || isProtected || address === undefined || isLocal(address)) continue;
    problem(field, `${formatAddress(address)} is open to other machines; expected ${flag}, or --insecure`);
  }
}
