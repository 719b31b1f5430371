/** Requests that this node answers itself: errors, `version`, `stats`, `quit`. */
import { type ByteWriter, decode } from "../../core/lib/bytes.ts";
import { consistencyNames } from "../../core/pipeline/consistency.ts";
import { healthFailure, type NodeView } from "../../core/frontend/node_view.ts";
import { isPassword } from "../../core/lib/password.ts";
import { After } from "../../core/frontend/protocol.ts";
import type { Request } from "../../core/pipeline/request.ts";
import { httpRequest, type MemcachedCommand, Quiet } from "./commands.ts";
import { errorText } from "./failures.ts";
import { PROTECTED_MODE } from "../../core/contracts/users.ts";
import type { ClientView } from "../../core/contracts/client_view.ts";

/** The memcached version that the node reports. Clients use it to decide which features to enable. */
const MEMCACHED_VERSION = "1.6.18";

/** Writes the reply to a request that isn't sent to a datastore (`Protocol.answer`). */
export function answer(request: Request, node: NodeView, out: ByteWriter): After {
  const command = request.command as MemcachedCommand;
  if (command === httpRequest) return After.Drop;
  if (command.fixedReply !== undefined) {
    if (request.quiet !== Quiet.Everything) writeLine(out, command.fixedReply);
    return After.Continue;
  }
  switch (command.name) {
    case "quit":
      return After.Close;
    case "probe":
    case "version": {
      // mcrouter and others use it as a health check.
      const failure = healthFailure(request, node);
      const healthy = command.name === "probe" ? "NOT_FOUND" : `VERSION ${versionOf(node)}`;
      writeLine(out, failure === undefined ? healthy : errorText(failure));
      return After.Continue;
    }
    default:
      writeStats(request.argCount > 1 ? decode(request.arg(1)) : "", node, out);
      return After.Continue;
  }
}

/**
 * Handles a request of an unauthenticated client. As with memcached, the client logs in with a `set` of any key, whose
 * value is `user password`. Any user is accepted.
 */
export function logIn(request: Request, client: ClientView, node: NodeView, out: ByteWriter): After {
  const { session } = client;
  const { name } = request.command;
  if (request.command === httpRequest) return After.Drop;
  if (name === "quit") return After.Close;
  if (name === "mn") writeLine(out, "MN");
  else if (node.auth.deniesAnonymous?.(client)) writeLine(out, `CLIENT_ERROR unauthenticated in ${PROTECTED_MODE}`);
  else if (name !== "set") writeLine(out, "CLIENT_ERROR unauthenticated");
  else {
    const given = decode(request.arg(request.argCount - 1)).split(" ")[1] ?? "";
    session.authenticated = isPassword(node.auth.password ?? "", given);
    writeLine(out, session.authenticated ? "STORED" : "CLIENT_ERROR authentication failure");
  }
  return After.Continue;
}

/** Starts with memcached's version, which clients parse. */
function versionOf(node: NodeView): string {
  return `${MEMCACHED_VERSION}-dynomite-${node.version}`;
}

function writeLine(out: ByteWriter, text: string): void {
  out.text(text);
  out.ascii("\r\n");
}

type StatEntry = readonly [name: string, value: string | number];

/** Writes the statistics of this node and its embedded engine, not those of a server behind it. */
function writeStats(subject: string, node: NodeView, out: ByteWriter): void {
  if (subject === "reset") {
    node.metrics.reset();
    return writeLine(out, "RESET");
  }
  if (datastoreSubjects.has(subject)) {
    return writeLine(out, `CLIENT_ERROR stats ${subject} is not available here; ask the server behind this node`);
  }
  const entries = subject === ""
    ? generalStats(node)
    : Object.hasOwn(statsBySubject, subject)
    ? statsBySubject[subject]!(node)
    : undefined;
  if (entries === undefined) return writeLine(out, "ERROR");
  for (const [name, value] of entries) writeLine(out, `STAT ${name} ${value}`);
  writeLine(out, "END");
}

/** Subcommands of `stats` that only a Memcached server can answer. */
const datastoreSubjects = new Set(["detail", "cachedump", "extstore", "proxy"]);

const statsBySubject: Readonly<Record<string, (node: NodeView) => StatEntry[]>> = {
  settings: ({ clients: { max: clientsMax }, levels, options }) => {
    // The configuration holds the consistency levels at startup; they can be changed through the stats port.
    const changeable = new Map<string, string>([
      ["read_consistency", consistencyNames[levels.read]],
      ["write_consistency", consistencyNames[levels.write]],
    ]);
    const configured = (options.configuration ?? []).map(({ name, value }): StatEntry => [
      name,
      changeable.get(name) ?? value,
    ]);
    return [["maxconns", clientsMax], ...configured];
  },
  conns: (node) =>
    [...node.clients.list()].flatMap((client): StatEntry[] => [
      [`${client.id}:addr`, client.remote],
      [`${client.id}:listen_addr`, client.local],
      [`${client.id}:last_command`, client.lastCommand],
      [`${client.id}:secs_since_last_cmd`, Math.floor((node.clock.now() - client.lastRequestAt) / 1000)],
    ]),
  // A node has no slabs; tools that ask accept an empty list.
  items: () => [],
  slabs: () => [],
  sizes: () => [],
  dynomite: ({ dataStore, levels, options, datacenters }) => [
    ["datastore", dataStore.name],
    ["datastore_up", dataStore.up ? 1 : 0],
    ["rack", options.rack],
    ["datacenter", options.datacenter],
    ["read_consistency", consistencyNames[levels.read]],
    ["write_consistency", consistencyNames[levels.write]],
    ...(datacenters?.fields ?? []).flatMap(([name, fields]) =>
      fields.map(([field, value]): StatEntry => [`other_datacenter:${name}:${field}`, value])
    ),
  ],
};

/** The entries of `stats` without arguments, under memcached's names. */
function generalStats(node: NodeView): StatEntry[] {
  const { clock, processInfo, metrics: { stats } } = node;
  const { userSeconds, systemSeconds } = processInfo.cpu();
  const cache = node.dataStore.cacheFigures?.();
  const called = node.metrics.commandStats.list();
  const calls = (names: string) =>
    called.reduce((sum, { name, calls }) => names.split(" ").includes(name) ? sum + calls : sum, 0);
  return [
    ["time", Math.floor(clock.wall() / 1000)],
    ["version", versionOf(node)],
    ["threads", 1],
    ["pid", processInfo.pid],
    ["uptime", Math.floor((clock.wall() - node.startedAt) / 1000)],
    ["pointer_size", 64],
    ["rusage_user", userSeconds.toFixed(6)],
    ["rusage_system", systemSeconds.toFixed(6)],
    ["max_connections", node.clients.capacity],
    ["curr_connections", stats.client_connections],
    ["total_connections", stats.client_accepted],
    ["rejected_connections", stats.client_rejected],
    ["cmd_total", stats.client_requests],
    ["cmd_read", stats.client_read_requests],
    ["cmd_write", stats.client_write_requests],
    ["cmd_get", cache === undefined ? calls("get gets bget mg") : cache.hits + cache.misses],
    ["cmd_set", calls("set add replace append prepend cas ms")],
    ["cmd_touch", calls("touch gat gats")],
    ["cmd_flush", calls("flush_all")],
    ["bytes_read", stats.bytes_in],
    ["bytes_written", stats.bytes_out],
    ...Object.entries(
      cache === undefined ? {} : {
        curr_items: node.dataStore.keyCount!(),
        get_hits: cache.hits,
        get_misses: cache.misses,
        bytes: cache.usedBytes,
        limit_maxbytes: cache.limitBytes,
        evictions: cache.evicted,
      },
    ),
  ];
}
