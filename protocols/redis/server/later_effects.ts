/**
 * Recognizes the effects that need Redis 8.8. A primary logs them only if it knows of no older
 * server, but one may have been down or been replaced since. Such a server skips them, and its node fetches the keys.
 */
import type { RequestParser } from "../../../core/frontend/protocol.ts";
import { type ByteRange, CR, equalsIgnoreCase, LF } from "../../../core/lib/bytes.ts";
import type { RedisCommand } from "../commands/command_table.ts";
import { hasUnknownOption } from "../commands/log_rules/options.ts";
import { rows } from "../commands/rows.ts";
import { laterStreamWrites } from "../effects/later_streams.ts";
import { parseLogged } from "../effects/replica_requests.ts";

/** These commands are older, and only some of their options are later. */
const withLaterOptions = ["xtrim", ...Object.keys(rows).filter((name) => rows[name]!.laterOptions !== undefined)];
/** The later options of XADD are logged as commands of their own. */
const names = [...new Set([...laterStreamWrites.keys(), ...withLaterOptions])].filter((name) => name !== "xadd");

export function isLaterEffect({ bytes, start, end }: ByteRange, parser: RequestParser): boolean {
  let nameStart = start;
  while (bytes[nameStart++] !== LF);
  while (bytes[nameStart++] !== LF);
  let nameEnd = nameStart;
  while (bytes[nameEnd] !== CR) nameEnd++;
  for (const name of names) {
    if (!equalsIgnoreCase(bytes, nameStart, nameEnd, name)) continue;
    if (!withLaterOptions.includes(name)) return true;
    const effect = parseLogged(parser, { bytes, start, end, database: 0 }, 0);
    return hasUnknownOption(effect, (effect.command as RedisCommand).options!);
  }
  return false;
}
