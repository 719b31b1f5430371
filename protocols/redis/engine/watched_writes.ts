/** The writes that can change something without changing a key that they name, as WATCH sees it. */
import type { Command } from "../../../core/pipeline/request.ts";
import type { RedisCommand } from "../commands/command_table.ts";
import { isOfConsumer } from "../effects/streams.ts";

/** True if a command may write several keys, and changes the number of elements of each that it does write. */
export function changesSizes(command: Command): boolean {
  const { name, row } = command as RedisCommand;
  return name === "smove" || name === "del" || name === "unlink" || row.remote === "pop of several";
}

const ofStreamState: ReadonlySet<string> = new Set(["xack", "xsetid", "xcfgset", "xidmprecord"]);

/** True for the commands that leave a stream's entries alone. As in Redis, they abort nothing, unless they create it. */
export function isOfGroup(command: Command): boolean {
  return isOfConsumer(command) || ofStreamState.has(command.name) || command.name.startsWith("xgroup|");
}
