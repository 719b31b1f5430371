/**
 * CLUSTER, READONLY, READWRITE and ASKING, for clients of Redis Cluster (core/pipeline/slots.ts). The replies have the form of
 * Redis 7.0. Without the option redis_cluster they are those of a server without cluster support.
 */
import type { Query } from "../../../core/contracts/query.ts";
import { decode, encode } from "../../../core/lib/bytes.ts";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import {
  SLOT_COUNT,
  type SlotCodec,
  type SlotNode,
  slotOfKey,
  type SlotRange,
  type SlotView,
} from "../../../core/pipeline/slots.ts";
import { commandMetadata } from "../commands/command_metadata.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { buildRequest } from "../wire/build_request.ts";
import { RespWriter } from "../wire/encode.ts";
import { isInteger } from "../wire/integers.ts";
import { Problem } from "../wire/problem.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import type { Call, Handler } from "./call.ts";

const emptyReplies: ReadonlyMap<string, Uint8Array> = new Map([
  ["dbsize", encode(":0\r\n")],
  ["keys", encode("*0\r\n")],
  ["scan", encode("*2\r\n$1\r\n0\r\n*0\r\n")],
]);

export const slotCodec: SlotCodec = {
  // Redis writes no brackets around an IPv6 address, and clients split at the last colon.
  writeMoved: (slot, { host, port }, out) => out.text(`-MOVED ${slot} ${host}:${port}\r\n`),
  emptyReplyOf: ({ name }) => emptyReplies.get(name),
  isAddedUp: ({ name }) => name.endsWith("numsub") || name === "pubsub|numpat",
  isRepeated: ({ name }) => name === "function|delete",
  replyToRepeated: (reply) =>
    decode(reply.copyBytes()).startsWith("-ERR Library not found") ? Reply.of(encode("+OK\r\n")) : reply,
};

/** A master with its slots and replicas, or a node that has neither. */
interface Shard {
  readonly master: SlotNode;
  readonly ranges: readonly SlotRange<SlotNode>[];
  readonly replicas: readonly SlotNode[];
}

/** Each node is in one shard. A replica of several masters belongs to the first. */
function shardsOf({ nodes, ranges }: SlotView): Shard[] {
  const left = new Set(nodes);
  const shards = [...Map.groupBy(ranges, ({ master }) => master)].map(([master, ranges]) => {
    left.delete(master);
    return { master, ranges, replicas: ranges.flatMap(({ replicas }) => replicas).filter((node) => left.delete(node)) };
  });
  return [...shards, ...[...left].map((master) => ({ master, ranges: [], replicas: [] }))];
}

/** True if the node presents itself to this client as a member of a Redis Cluster. */
export function isClusterClient({ client, node }: Pick<Call, "client" | "node">): boolean {
  const { clusterClients, options } = node;
  return clusterClients !== undefined &&
    (!options.redisCluster?.hasStandalonePort || clusterClients.isOwnPort(client.local));
}

/** Returns the master's address if the client is a cluster client that sees this node as a replica. */
export function masterOf({ client, node }: Pick<Call, "client" | "node">): SlotNode["address"] | undefined {
  if (node.clusterClients?.isOwnPort(client.local) !== true) return undefined;
  const shards = shardsOf(node.clusterClients.describe(client.local));
  return shards.find(({ replicas }) => replicas.some(({ isSelf }) => isSelf))?.master.address;
}

function writeFields(out: RespWriter, fields: Readonly<Record<string, string | number>>): void {
  const entries = Object.entries(fields);
  out.map(entries.length);
  for (const [name, value] of entries) {
    out.bulkText(name);
    if (typeof value === "number") out.integer(value);
    else out.bulkText(value);
  }
}

function slots({ out }: Call, { ranges }: SlotView): void {
  if (ranges.length === 0) return out.error("CLUSTERDOWN no node can serve clients");
  out.array(ranges.length);
  for (const { first, last, master, replicas } of ranges) {
    out.array(3 + replicas.length);
    out.integer(first);
    out.integer(last);
    // Omit the fourth element of Redis 7.0: it is empty there, and older libraries reject it.
    for (const { address, id } of [master, ...replicas]) {
      out.array(3);
      out.bulkText(address.host);
      out.integer(address.port);
      out.bulkText(id);
    }
  }
}

function shards({ out }: Call, view: SlotView): void {
  const shards = shardsOf(view).filter(({ ranges }) => ranges.length > 0);
  out.array(shards.length);
  for (const { master, ranges, replicas } of shards) {
    out.map(2);
    out.bulkText("slots");
    out.array(2 * ranges.length);
    for (const { first, last } of ranges) for (const slot of [first, last]) out.integer(slot);
    out.bulkText("nodes");
    out.array(1 + replicas.length);
    for (const node of [master, ...replicas]) {
      const { id, address: { host, port } } = node;
      writeFields(out, {
        id,
        [view.usesTls ? "tls-port" : "port"]: port,
        ip: host,
        endpoint: host,
        role: node === master ? "master" : "replica",
        "replication-offset": 0,
        health: "online",
      });
    }
  }
}

/** `id host:port@peer-port flags master ping-sent pong-received epoch link-state slots...` */
function lineOf(node: SlotNode, { master, ranges }: Shard): string {
  const { id, address: { host, port }, peerPort, isSelf } = node;
  const start = `${id} ${host}:${port}@${peerPort} ${isSelf ? "myself," : ""}`;
  if (node !== master) return `${start}slave ${master.id} 0 0 0 connected`;
  const slots = ranges.map(({ first, last }) => first === last ? ` ${first}` : ` ${first}-${last}`);
  return `${start}master - 0 0 0 connected${slots.join("")}`;
}

function nodes({ out }: Call, view: SlotView): void {
  const lines = shardsOf(view).flatMap((shard) => [shard.master, ...shard.replicas].map((node) => lineOf(node, shard)));
  out.verbatim(lines.map((line) => `${line}\n`).join(""));
}

function replicas({ args, out }: Call, view: SlotView): void {
  if (!view.nodes.some(({ id }) => id === args[2])) return out.error(`ERR Unknown node ${args[2]!.slice(0, 128)}`);
  const shard = shardsOf(view).find(({ master }) => master.id === args[2]);
  if (shard === undefined) return out.error("ERR The specified node is not a master");
  out.array(shard.replicas.length);
  for (const node of shard.replicas) out.bulkText(lineOf(node, shard));
}

function info({ out }: Call, view: SlotView): void {
  const assigned = view.ranges.length === 0 ? 0 : SLOT_COUNT;
  const fields = {
    state: assigned === 0 ? "fail" : "ok",
    slots_assigned: assigned,
    slots_ok: assigned,
    slots_pfail: 0,
    slots_fail: 0,
    known_nodes: view.nodes.length,
    size: new Set(view.ranges.map(({ master }) => master)).size,
    current_epoch: 0,
    my_epoch: 0,
  };
  out.verbatim(Object.entries(fields).map(([name, value]) => `cluster_${name}:${value}\r\n`).join(""));
}

/** A shard's id is the smallest id of its nodes, so that a failover doesn't change it. */
function shardId({ out }: Call, view: SlotView): void {
  const members = shardsOf(view).map(({ master, replicas }) => [master, ...replicas].map(({ id }) => id));
  out.bulkText(members.find((ids) => ids.includes(view.id))!.sort()[0]!);
}

function links({ node, out }: Call): void {
  const links = node.clusterClients!.links();
  out.array(links.length);
  for (const { id, unsentBytes } of links) {
    writeFields(out, {
      direction: "to",
      node: id,
      events: unsentBytes > 0 ? "rw" : "r",
      "send-buffer-used": unsentBytes,
    });
  }
}

/** The number of keys per SCAN. The node serves other requests between scans. */
const SCAN_COUNT = 1_000;

/** Parses the slot of COUNTKEYSINSLOT or GETKEYSINSLOT, and the latter's key count. */
function readSlotQuery(args: readonly string[]): { readonly slot: number; readonly wanted?: number } | Problem {
  if (!args.slice(2).every(isInteger)) return new Problem("ERR value is not an integer or out of range");
  const [slot, wanted] = args.slice(2).map(Number) as [number, number?];
  const isSlot = slot >= 0 && slot < SLOT_COUNT;
  if (wanted === undefined) return isSlot ? { slot } : new Problem("ERR Invalid slot");
  return isSlot && wanted >= 0 ? { slot, wanted } : new Problem("ERR Invalid slot or number of keys");
}

/** Answers COUNTKEYSINSLOT and GETKEYSINSLOT by scanning all keys, because datastores have no index of slots. */
export function askKeysInSlot(args: readonly string[], replyFormat: number, table: CommandTable): Query | undefined {
  const query = readSlotQuery(args);
  if (query instanceof Problem) return undefined;
  const { slot, wanted } = query;
  /** Indexed by the key in hexadecimal, because a scan can return a key twice. */
  const keys = new Map<string, Uint8Array>();
  let count = 0;
  const scanFrom = (cursor: string): Query => ({
    parts: [{ request: buildRequest(table.find("scan")!, "SCAN", cursor, "COUNT", `${SCAN_COUNT}`), isLocal: false }],
    answer([reply], out) {
      if (reply!.kind === ReplyKind.Error) return out.copy(reply!.bytes);
      const value = new ReplyCursor().begin(reply!).next();
      const next = decode(value.bytes, value.start, value.end);
      for (let left = value.next().count; left > 0; left--) {
        const { bytes, start, end } = value.next();
        if (slotOfKey(bytes, start, end) !== slot) continue;
        count++;
        if (keys.size < (wanted ?? 0)) keys.set(bytes.subarray(start, end).toHex(), bytes.slice(start, end));
      }
      if (next !== "0" && keys.size !== wanted) return scanFrom(next);
      const writer = new RespWriter(out, replyFormat);
      if (wanted === undefined) return writer.integer(count);
      writer.array(keys.size);
      for (const key of keys.values()) writer.bulk(key);
    },
  });
  return scanFrom("0");
}

/** Valid requests are answered by `askKeysInSlot`, except in a transaction. */
const keysInSlot: Handler = ({ args, out }) => {
  const query = readSlotQuery(args);
  out.error(query instanceof Problem ? query.text : "ERR Command not allowed inside a transaction");
};

const helpLines = [
  "CLUSTER <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
  "SLOTS | SHARDS | NODES",
  "    Return the nodes that can serve clients, and their slots.",
  "REPLICAS <node-id>",
  "    Return the replicas of a master.",
  "INFO | LINKS",
  "    Return the state of the cluster, or the links to the other nodes.",
  "MYID | MYSHARDID",
  "    Return the id of this node, or of its shard.",
  "KEYSLOT <key>",
  "    Return the slot of a key.",
  "COUNTKEYSINSLOT <slot> | GETKEYSINSLOT <slot> <count>",
  "    Count or return the keys of a slot. This scans all keys.",
  "HELP",
  "    Prints this help.",
];

function withView(handler: (call: Call, view: SlotView) => void): Handler {
  return (call) => handler(call, call.node.clusterClients!.describe(call.client.local));
}

const changesCluster: Handler = ({ args, out }) =>
  out.error(`ERR CLUSTER ${args[1]!.toUpperCase()}: not supported; slots follow from the options tokens and dyn_seeds`);

const subcommands: Readonly<Record<string, Handler>> = {
  ...Object.fromEntries(Object.keys(commandMetadata["cluster"]!.subcommands!).map((name) => [name, changesCluster])),
  slots: withView(slots),
  shards: withView(shards),
  nodes: withView(nodes),
  replicas: withView(replicas),
  slaves: withView(replicas),
  info: withView(info),
  myid: withView(({ out }, { id }) => out.bulkText(id)),
  myshardid: withView(shardId),
  links,
  keyslot: ({ request, out }) => out.integer(slotOfKey(request.bytes, request.argStart(2), request.argEnd(2))),
  countkeysinslot: keysInSlot,
  getkeysinslot: keysInSlot,
  help: ({ out }) => {
    out.array(helpLines.length);
    for (const line of helpLines) out.status(line);
  },
};

function ifEnabled(handler: Handler): Handler {
  return (call) =>
    isClusterClient(call) ? handler(call) : call.out.error("ERR This instance has cluster support disabled");
}

/** After READONLY, the client accepts stale reads, so its reads aren't forwarded to the primary. */
function readsReplicas(isOn: boolean): Handler {
  return ({ client, session, node, out }) => {
    if (isClusterClient({ client, node })) {
      session.readsReplicas = isOn;
      // Restore the connection's own consistency level, if any: it is the same for reads and writes.
      session.readConsistency = isOn ? Consistency.One : session.writeConsistency;
    }
    out.status("OK");
  };
}

export const clusterHandlers: Readonly<Record<string, Handler>> = {
  ...Object.fromEntries(Object.entries(subcommands).map(([name, handler]) => [`cluster|${name}`, ifEnabled(handler)])),
  readonly: readsReplicas(true),
  readwrite: readsReplicas(false),
  asking: ifEnabled(({ out }) => out.status("OK")),
};
