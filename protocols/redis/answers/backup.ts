/**
 * DYNO_BACKUP, for `dynomite backup --follow`. It is on the client port, because nodes don't know each other's stats
 * ports.
 *
 *     SOURCE           describes the cluster, its options, rules and search indexes
 *     STORED ms        the archive can restore this moment
 *     GAP ms text      the archive has a gap that ends at this time
 *     DAMAGE ms text   a damaged or missing object was found at this time
 *     SNAPSHOT         asks the backup agent for a snapshot
 *     REQUESTED        returns the time of the last such request
 *     FORGET           there is no continuous backup any more
 */
import { clusterOptionsOf, type SourceReply } from "../../../core/backup/backup_source.ts";
import { savedRulesOf } from "../../../core/backup/saved_rules.ts";
import { backupFaults } from "../../../core/contracts/backup.ts";
import { encode } from "../../../core/lib/bytes.ts";
import { creationsOf } from "../commands/index_commands.ts";
import type { Call } from "./call.ts";

export function backup({ args, node, client, out }: Call): void {
  const words = args.slice(1).join(" ").toLowerCase();
  if (words === "source") {
    const reply: SourceReply = {
      source: {
        cluster: node.map?.cluster || undefined,
        datacenter: node.options.datacenter,
        nodes: [...node.clientAddresses.find(client.local)],
      },
      settings: Object.fromEntries(
        node.settings.all.flatMap(({ name, value }) => value === null ? [] : [[name, value]]),
      ),
      options: node.settings.options && clusterOptionsOf([...node.settings.options.list()]),
      rules: savedRulesOf(node.homes?.rules ?? []),
      groups: node.groupedKeys?.statuses.filter(({ state }) => state !== "spreading").map(({ name }) => name),
      search: node.settings.state && creationsOf(node.settings.state),
      time: Math.ceil(node.clock.wall()),
    };
    return out.bulk(encode(JSON.stringify(reply)));
  }
  const mark = node.settings.backup;
  const fault = backupFaults.find((kind) => kind === args[1]!.toLowerCase());
  const time = /^\d{1,15}$/.test(args[2] ?? "") ? Number(args[2]) : undefined;
  if (words === "requested") return out.integer(mark.requestedAt);
  if (words === "forget") mark.forget();
  else if (words === "snapshot") {
    if (mark.ageMs === undefined) return out.error("ERR this cluster has no continuous backup");
    mark.requestSnapshot();
  } else if (time !== undefined && words === `stored ${args[2]}` && args.length === 3) mark.report(time);
  else if (time !== undefined && fault !== undefined && args.length === 4) {
    const text = `reported ${fault === "gap" ? "a gap" : "damage"} in the continuous backup: ${args[3]}`;
    if (mark.reportFault(fault, time)) node.eventLog.record("backup", text.replaceAll(/[^ -~]/g, "?"));
  } else {return out.error(
      "ERR expected SOURCE, SNAPSHOT, REQUESTED, FORGET, STORED ms, GAP ms text, or DAMAGE ms text",
    );}
  out.status("OK");
}
