/**
 * The rule for RENAME, RENAMENX and COPY between two shards. It passes the value from DUMP to RESTORE without decoding
 * it. It isn't for transactions, whose later commands could find that the new key has expired.
 */
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { dataOf, replyOf } from "../commands/parsed_commands.ts";
import { firstVersionOf, portablePayload } from "../rdb/conversion.ts";
import { isKnownVersion, Type, VERSION, versionOf } from "../rdb/payload.ts";
import { integerOf, ReplyCursor } from "../wire/reply_cursor.ts";
import { type Rule, unlessFailed } from "./rules.ts";

/** The destination might refuse the payload after the source is gone, so the command has to run on copies. */
export class UnportableValue extends Error {
  /** `expiry` is the reply to PEXPIRETIME. */
  constructor(readonly payload: Uint8Array, readonly expiry: number) {
    super("not every datastore reads the payload");
  }
}

export function transferOf(command: Request): Rule | undefined {
  const { argCount, command: { name } } = command;
  const isCopy = name === "copy" && (argCount === 3 || (argCount === 4 && command.isWord(3, "replace")));
  return isCopy || name === "rename" || name === "renamenx" ? transfer : undefined;
}

const transfer: Rule = {
  *apply({ command, read, run }) {
    const { argCount, command: { name } } = command;
    const [source, destination] = [command.arg(1), command.arg(2)];
    const reads = [read(source, ["DUMP", source]), read(source, ["PEXPIRETIME", source])];
    if (name !== "rename" && argCount === 3) reads.push(read(destination, ["EXISTS", destination]));
    yield;
    const failed = reads.find((later) => later().kind === ReplyKind.Error);
    if (failed !== undefined) return failed;
    const [dumped, expiry, taken] = reads.map((later) => later()) as [Reply, Reply, Reply?];
    if (integerOf(expiry) === -2) return () => name === "copy" ? dataOf(0) : replyOf("-ERR no such key\r\n");
    if (taken !== undefined && integerOf(taken) > 0) return () => dataOf(0);
    const { value } = new ReplyCursor().begin(dumped);
    if (value[0] === Type.Module || !isKnownVersion(versionOf(value)) || firstVersionOf(value) !== VERSION) {
      throw new UnportableValue(value, integerOf(expiry));
    }
    const time = integerOf(expiry) < 0 ? "0" : new ReplyCursor().begin(expiry).text;
    const ran = [run(destination, ["RESTORE", destination, time, portablePayload(value), "REPLACE", "ABSTTL"])];
    if (name !== "copy") ran.push(run(source, ["UNLINK", source]));
    return unlessFailed(ran, name === "rename" ? replyOf("+OK\r\n") : dataOf(1));
  },
};
