/** Random rules of users and random commands, to compare access control with Redis. */
import { commandMetadata } from "../../../protocols/redis/commands/command_metadata.ts";
import type { Args } from "../resp_client.ts";
import type { Choose } from "../../../protocols/redis/oracle/generators/choose.ts";

/** By name; a subcommand as two words. */
const commands = Object.entries(commandMetadata).flatMap(([name, { subcommands, ...metadata }]) =>
  subcommands === undefined
    ? [{ words: [name], ...metadata }]
    : Object.entries(subcommands).map(([sub, metadata]) => ({ words: [name, sub], ...metadata }))
);
const categories = [...new Set(commands.flatMap(({ categories }) => categories))];

const patterns = ["a", "b", "a*", "*", "?", "[a-b]", "[^a]*", "x:*", "ab", "a\\*", "", "*b*", "read*"];
const keys = ["a", "b", "ab", "x:1", "x:2", "a*", "read", "", "c", "*"];
const options = "get set store by limit keys streams count asc 0 1 2 3 -1 u8 overflow incrby storedist block a* # nx ex"
  .split(" ");

/** One rule. One with mistakes is an error in Redis, too. */
export function rule(choose: Choose): string {
  const command = choose.of(commands).words;
  const sign = choose.of(["+", "-"]);
  const pattern = choose.of(patterns);
  return choose.of<() => string>([
    () => sign + command.join("|"),
    () => sign + command[0],
    () => `${sign}@${choose.of(categories)}`,
    () => `${sign}@${choose.of(["read", "write", "keyspace", "all"])}`,
    () => `~${pattern}`,
    () => `~${pattern}`,
    () => `%${choose.of(["R", "W", "RW", "r", "w"])}~${pattern}`,
    () => `%${choose.of(["R", "W"])}~${pattern}`,
    () => `&${pattern}`,
    () => choose.of(["allkeys", "resetkeys", "allchannels", "resetchannels", "+@all", "NOPASS", "on", "off"]),
    () =>
      choose.of([
        "+select|0",
        "+set|a",
        "+get|a|b",
        "+config|nosuch",
        "+config|get|x",
        "nosuch",
        "~a b",
        "&a b",
        "%X~a",
      ]),
    () => `(${Array.from({ length: choose.below(4) }, () => selectorRule(choose)).join(" ")})`,
    () => choose.of(["clearselectors", "reset", ">pw", "<pw", "#12", "(", "(~a", ")", "sanitize-payload", "+@nosuch"]),
  ])();
}
function selectorRule(choose: Choose): string {
  return choose.of([
    `~${choose.of(["a", "b*", "x:*"])}`,
    `+@${choose.of(categories)}`,
    "+@all",
    "&a*",
    "%R~*",
    "-@write",
  ]);
}

/** A command with arguments of any kind. Only the first ones have a meaning for most. */
export function request(choose: Choose): Args {
  const { words, arity } = choose.of(commands);
  // Redis checks no key of a PFMERGE without sources. A node does.
  const extra = words[0] === "pfmerge" ? 1 + choose.below(3) : arity < 0 ? choose.below(5) : 0;
  const count = Math.max(0, Math.abs(arity) - words.length) + extra;
  const argument = () => choose.onceIn(3) ? choose.of(options) : choose.of(keys);
  return [...words, ...Array.from({ length: count }, argument)];
}

const unsafe = new Set(["blocking", "admin", "dangerous", "connection", "transaction", "pubsub", "scripting"]);
const safe = new Set(
  commands.filter(({ categories }) => !categories.some((one) => unsafe.has(one))).map(({ words }) => words.join(" ")),
);
/** True for a command that a test can run: it doesn't wait, and changes only keys. */
export function isHarmless([name, sub]: Args): boolean {
  return safe.has(String(name)) || safe.has(`${name} ${sub}`) || name === "publish";
}
