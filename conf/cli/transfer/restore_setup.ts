/** Restores the users and settings of an archive. Those that it doesn't have stay as they are. */
import { amount } from "../../../core/lib/amounts.ts";
import { encodeLatin1 } from "../../../core/lib/bytes.ts";
import { ErrorReply } from "../../../protocols/redis/client/resp.ts";
import type { Job } from "../../../protocols/redis/transfer/job.ts";
import { fieldOfSetting, formatValue, readStored } from "../../options/cluster_options.ts";
import { options } from "../../options/schema.ts";
import { Problem } from "../../options/value_types.ts";
import type { AdminClient } from "../shared/admin_client.ts";

export async function restoreSettings(
  settings: Readonly<Record<string, string>>,
  admin: AdminClient,
  job: Job,
): Promise<void> {
  let count = 0;
  for (const [name, stored] of Object.entries(settings)) {
    // A setting is stored with the name and the unit that CONFIG SET has for it.
    const field = fieldOfSetting(name);
    const parsed = field && readStored(field, stored);
    const [key, value] = field === undefined || parsed instanceof Problem
      ? [name, stored]
      : [options[field].key, formatValue(field, parsed) ?? ""];
    const { status, body } = await admin.get(
      `/config/set/${encodeURIComponent(key)}?${new URLSearchParams({ value })}`,
    );
    if (status === 200) count++;
    else job.writer.fail(`the setting ${key}`, body.trim());
  }
  job.progress.print(`restored ${amount(count, "setting")}`);
}

/** `lines` are those of ACL LIST. An old password or rule of `default` or of `own` could lock the operator out. */
export async function restoreUsers(
  lines: readonly string[],
  own: string | undefined,
  { writer, progress }: Job,
): Promise<void> {
  let count = 0;
  for (const line of lines) {
    const [, name, ...rules] = line.split(" ");
    if (name === "default" || name === own) continue;
    const [reply] = await writer.client.run(0, [["ACL", "SETUSER", ...[name!, "reset", ...rules].map(encodeLatin1)]]);
    if (reply instanceof ErrorReply) writer.fail(`the user ${name}`, reply.text);
    else count++;
  }
  progress.print(
    `restored ${amount(count, "user")}; left unchanged: ${[...new Set(["default", own ?? "default"])].join(", ")}`,
  );
}
