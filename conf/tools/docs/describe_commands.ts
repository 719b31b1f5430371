/** The tables of commands in the manual. `deno task docs` writes them. */
import type { Protocol } from "../../../core/frontend/protocol.ts";
import { Access, type Command, Routing } from "../../../core/pipeline/request.ts";
import { MemcachedProtocol } from "../../../protocols/memcached/mod.ts";
import { groupOf, laterMetadata } from "../../../protocols/redis/commands/command_metadata.ts";
import { CommandTable, type RedisCommand } from "../../../protocols/redis/commands/command_table.ts";
import { RedisProtocol } from "../../../protocols/redis/protocol/mod.ts";
import { markdownTable } from "./markdown.ts";

/** The tables as Markdown, by the names of their markers in the document. */
export function describeCommands(): Readonly<Record<string, string>> {
  const [redis, memcached] = [new RedisProtocol(), new MemcachedProtocol()];
  const embedded = new CommandTable();
  embedded.learn(laterMetadata);
  return {
    "redis-commands": describeDataTypes(redis.commands),
    "redis-later": describeDataTypes(embedded.rows.filter(({ isLearned }) => isLearned)),
    "redis-routing": describeRouting(redis),
    "redis-refused": describeRefusals(redis),
    "memcached-routing": describeRouting(memcached),
    "memcached-refused": describeRefusals(memcached),
  };
}

/** The commands that a datastore executes, by data type. */
function describeDataTypes(commands: readonly RedisCommand[]): string {
  const groups = Map.groupBy(
    commands.filter((command) => isForwarded(command) && command.routing !== Routing.Subscribers),
    ({ name, metadata }) => name.split(".")[1] ? "JSON" : groupOf(metadata),
  );
  const rows = [...groups].sort(([a], [b]) => a < b ? -1 : 1).map(([group, members]) => {
    const reads = members.filter(({ access }) => access === Access.Read);
    return [
      group.replace("-", " "),
      list("redis", reads.filter(({ nondeterministic }) => !nondeterministic)),
      list("redis", reads.filter(({ nondeterministic }) => nondeterministic)),
      list("redis", members.filter(({ access }) => access !== Access.Read)),
    ];
  });
  return markdownTable(["data type", "reads", "reads that vary", "writes"], rows);
}

/** The nodes that execute a command. Commands with one key are left out: its owner executes them. */
function describeRouting({ name, commands }: Protocol): string {
  const routed = (routing: Routing) =>
    list(name, commands.filter((command) => isForwarded(command) && command.routing === routing));
  const rows = [
    ["the shard of each key: the node splits the request and merges the replies", routed(Routing.Split)],
    ["the shard that has all keys, or [several shards together](#keys-of-several-shards)", routed(Routing.SameOwner)],
    ["all nodes: the node merges the replies", routed(Routing.AllNodes)],
    ["each node that may have subscribers: the node merges the replies", routed(Routing.Subscribers)],
    ["the node that gets the request", listLocal(name, commands)],
  ];
  return markdownTable(["executed by", "commands"], rows.filter(([, names]) => names !== ""));
}

/** The refused commands by the error that clients get. */
function describeRefusals({ name, commands }: Protocol): string {
  const refused = commands.filter(({ refusal, isPlaceholder }) => refusal !== undefined && !isPlaceholder);
  const rows = [...Map.groupBy(refused, reasonOf)].map(([reason, members]) => [list(name, members), reason]);
  return markdownTable(["commands", "error"], rows);
}

/** Memcached's refusals are error lines with the name in them. */
function reasonOf({ name, refusal }: Command): string {
  return refusal!.replace(`CLIENT_ERROR ${name} `, "").replace("ERROR: ", "");
}

function isForwarded({ routing, isPlaceholder }: Command): boolean {
  return !isPlaceholder && routing !== Routing.Local && routing !== Routing.Refused;
}

/** Lists `CLIENT` instead of its subcommands, unless some of them are forwarded. */
function listLocal(protocol: string, commands: readonly Command[]): string {
  const containerOf = (name: string) => name.split("|")[0]!;
  const split = new Set(commands.filter(isForwarded).map(({ name }) => containerOf(name)));
  const local = commands.filter(({ routing, isPlaceholder }) => routing === Routing.Local && !isPlaceholder);
  const names = local.map(({ name }) => split.has(containerOf(name)) ? name : containerOf(name));
  return format(protocol, names.filter((name) => !split.has(name) && !name.endsWith("|help")));
}

function list(protocol: string, commands: readonly Command[]): string {
  return format(protocol, commands.map(({ name }) => name));
}

function format(protocol: string, names: readonly string[]): string {
  const shown = protocol === "redis" ? names.map((name) => name.toUpperCase().replace("|", " ")) : names;
  return [...new Set(shown)].sort().map((name) => `\`${name}\``).join(" ");
}
