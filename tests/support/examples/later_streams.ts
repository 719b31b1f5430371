/** Writes to streams that Redis 7.0 lacks. `%` stands for the key. */
import type { Args } from "../resp_client.ts";
import type { RespValue } from "../resp_value.ts";

/** Leaves the entries a, which is acknowledged, and b, which is pending. */
export const STREAM =
  "XADD % 1-1 n a; XADD % 2-1 n b; XGROUP CREATE % g 0; XREADGROUP GROUP g c STREAMS % >; XACK % g 1-1";

/** Each with the entries that are left, and the number of pending ones that still have a consumer. */
export const streamWrites = [
  ["XNACK % g FAIL IDS 1 2-1", "a b", 0],
  ["XCFGSET % IDMP-DURATION 50", "a b", 1],
  ["XADD % IDMP p 1 * n c; XADD % IDMP p 1 * n c", "a b c", 1],
  ["XADD % IDMPAUTO p * n c; XADD % IDMPAUTO p * n d; XADD % IDMPAUTO p * n c", "a b c d", 1],
  ["XADD % IDMP p 1 MINID = 2 * n c", "b c", 1],
  ["XADD % IDMP p 1 MAXLEN ~ 1000 * n c", "a b c", 1],
  ["XADD % DELREF MINID 3 * n c", "c", 0],
  ["XTRIM % MAXLEN 0 ACKED", "b", 1],
  ["XDELEX % DELREF IDS 1 2-1", "a", 0],
  ["XACKDEL % g DELREF IDS 1 2-1", "a", 0],
] as const;

export function commandsFor(key: string, line: string): string[][] {
  return line.split("; ").map((command) => command.split(" ").map((word) => word === "%" ? key : word));
}
export function inScript(command: readonly string[]): Args {
  return ["EVAL", "return redis.call(unpack(ARGV))", 1, command[1]!, ...command];
}
/** The sorted values in a reply to XRANGE. */
export function valuesOf({ items }: RespValue): string {
  return items!.map((entry) => entry.items![1]!.items![1]!.text).sort().join(" ");
}

const SPANNING = ["DEL", ...[..."abcdefgh"].map((letter, i) => `${i * 7919}:${letter}`)];

/** The ways in which a client can send commands. */
export const forms: Readonly<Record<string, (commands: string[][]) => Args[]>> = {
  "alone": (commands) => commands,
  "in a transaction": (commands) => [["MULTI"], ...commands, ["EXEC"]],
  "in a script": (commands) => commands.map(inScript),
  "in a transaction over several nodes": (commands) => [["MULTI"], ...commands, SPANNING, ["EXEC"]],
};
