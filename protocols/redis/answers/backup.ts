/**
 * DYNO_BACKUP, for `dynomite backup --follow`. It is on the client port, because nodes don't know each other's stats
 * ports.
 *
 *     SOURCE      describes the cluster and its settings
 *     STORED ms   the archive can restore this moment
 *     FORGET      there is no continuous backup any more
 */
import { encode } from "../../../core/lib/bytes.ts";
import type { SourceReply } from "../client/backup_source.ts";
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
    };
    return out.bulk(encode(JSON.stringify(reply)));
  }
  if (words === "forget") node.settings.backup.forget();
  else if (args.length === 3 && /^stored \d{1,15}$/.test(words)) node.settings.backup.report(Number(args[2]));
  else return out.error("ERR expected SOURCE, FORGET, or STORED with a time in milliseconds");
  out.status("OK");
}
