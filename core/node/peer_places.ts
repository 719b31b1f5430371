/** A logger that names the datacenter and rack of each node that a line is about. */
import type { NodeDescription } from "../ring/topology.ts";
import { type LogFields, type Logger, severities } from "../system/logger.ts";

/** `locate` finds a node by its `host:port`. */
export function withPeerPlaces(logger: Logger, locate: (address: string) => NodeDescription | undefined): Logger {
  return Object.fromEntries(severities.map((severity) => [severity, (message: string, fields?: LogFields) => {
    const isUnplaced = typeof fields?.peer === "string" && !message.includes("{datacenter}");
    const node = isUnplaced && message.includes("{peer}") ? locate(fields.peer as string) : undefined;
    if (node === undefined) return logger[severity](message, fields);
    const placed = message.replace("{peer}", "{peer} ({datacenter}/{rack})");
    logger[severity](placed, { ...fields, datacenter: node.datacenter, rack: node.rack });
  }])) as Logger;
}
