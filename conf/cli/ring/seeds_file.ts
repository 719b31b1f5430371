/** Changes the records of a seeds file (docs/deployments/static.md), and leaves everything else unchanged. */
import { AdminError } from "../shared/admin_client.ts";
import { replaceFile } from "../../options/text_file.ts";
import { encode } from "../../../core/lib/bytes.ts";
import { decodeText } from "../../../core/lib/text_encoding.ts";
import { messageOf } from "../../../core/system/logger.ts";

/** Records are matched by their addresses, because the file may have the tokens in another order. */
export function changeSeeds(text: string, removed: readonly string[], added: readonly string[]): string {
  const addressOf = (record: string) => /^(?:\[.*\]|[^:]*):\d+/.exec(record.trim())?.[0].toLowerCase();
  const addresses = new Set([...removed, ...added].map(addressOf));
  const lines = text.split(/(?<=\n)/).flatMap((line) => {
    const [, list, rest] = /^([^#\r\n]*)(.*)$/s.exec(line)!;
    const records = list!.split("|");
    const kept = records.filter((record) => !addresses.has(addressOf(record)));
    return kept.length === records.length ? line : kept.some((record) => record.trim()) ? kept.join("|") + rest : [];
  });
  const kept = lines.join("");
  return `${kept}${kept === "" || kept.endsWith("\n") ? "" : "\n"}${added.map((record) => `${record}\n`).join("")}`;
}

/** Replaces the file atomically, so that nodes never read half of it. The new one is UTF-8. */
export async function changeSeedsFile(
  path: string,
  removed: readonly string[],
  added: readonly string[],
): Promise<void> {
  try {
    const real = await Deno.realPath(path);
    const text = decodeText(await Deno.readFile(real));
    const { mode } = await Deno.stat(real);
    const permissions = mode === null || Deno.build.os === "windows" ? undefined : mode & 0o777;
    replaceFile(real, ".next", encode(changeSeeds(text, removed, added)), permissions);
  } catch (error) {
    throw new AdminError(`--seeds-file: can't change ${path}: ${messageOf(error)}`);
  }
}
