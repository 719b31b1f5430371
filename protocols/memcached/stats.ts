/** `stats` and its subcommands. */
import type { Query } from "../../core/contracts/query.ts";
import type { NodeView } from "../../core/frontend/node_view.ts";
import { type ByteWriter, decode } from "../../core/lib/bytes.ts";
import { consistencyNames } from "../../core/pipeline/consistency.ts";
import type { Reply } from "../../core/pipeline/reply.ts";
import { versionOf, writeLine } from "./answer.ts";
import { datastoreStats } from "./commands.ts";
import { buildRequest } from "./inspection.ts";

type StatEntry = readonly [name: string, value: string | number];

/** The figures of items and commands come from the node's datastore, and are missing while that is down. */
export function askForStats(subject: string, node: NodeView): Query {
  const asksDatastore = subject === "" || subject === "reset";
  const request = buildRequest(datastoreStats, ...subject === "reset" ? [subject] : []);
  return {
    parts: asksDatastore ? [{ request, isLocal: true }] : [],
    answer: ([reply], out) => writeStats(subject, reply, node, out),
  };
}

function writeStats(subject: string, ofDatastore: Reply | undefined, node: NodeView, out: ByteWriter): void {
  if (subject === "reset") {
    node.metrics.reset();
    return writeLine(out, "RESET");
  }
  if (datastoreSubjects.has(subject)) {
    return writeLine(out, `CLIENT_ERROR stats ${subject} is not available here; ask the server behind this node`);
  }
  const entries = ofDatastore !== undefined
    ? new Map([...entriesIn(ofDatastore), ...generalStats(node)])
    : Object.hasOwn(statsBySubject, subject)
    ? statsBySubject[subject]!(node)
    : undefined;
  if (entries === undefined) return writeLine(out, "ERROR");
  // Parsers expect a value.
  for (const [name, value] of entries) writeLine(out, `STAT ${name} ${value === "" ? "NULL" : value}`);
  writeLine(out, "END");
}

function entriesIn({ bytes, start, end }: Reply): StatEntry[] {
  return Array.from(decode(bytes, start, end).matchAll(/^STAT (\S+) (.*)$/gm), ([, name, value]) => [name!, value!]);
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
  // A node has no slabs. Tools look for the classes that they can dump.
  items: ({ dataStore }) => dataStore.keyCount?.() ? [["items:1:number", dataStore.keyCount()]] : [],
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

/** The node's own entries of `stats`, under memcached's names. */
function generalStats(node: NodeView): StatEntry[] {
  const { clock, processInfo, metrics: { stats } } = node;
  const { userSeconds, systemSeconds } = processInfo.cpu();
  const flushes = node.metrics.commandStats.list().find(({ name }) => name === "flush_all");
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
    ["cmd_flush", flushes?.calls ?? 0],
    ["bytes_read", stats.bytes_in],
    ["bytes_written", stats.bytes_out],
  ];
}
