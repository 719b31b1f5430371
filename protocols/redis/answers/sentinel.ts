/**
 * SENTINEL, for programs that were configured with the addresses of sentinels: they name nodes instead. Any node serves
 * all requests, so the master is only a recommendation (core/node/client_addresses.ts).
 */
import { createHash } from "node:crypto";
import type { ClientAddress } from "../../../core/pipeline/slots.ts";
import type { HandoverCodec } from "../../../core/frontend/protocol.ts";
import { encode } from "../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { buildRequest } from "../wire/build_request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import type { RespWriter } from "../wire/encode.ts";
import type { Call, Handler } from "./call.ts";

/** The master name that clients use by default. */
const DEFAULT_NAME = "mymaster";

/** The names of `sentinel_masters`. Any other name is accepted where a client sends one. */
export function namesOf({ node }: Pick<Call, "node">): readonly string[] {
  const { sentinelMasters = [] } = node.options;
  return sentinelMasters.length === 0 ? [DEFAULT_NAME] : sentinelMasters;
}

function addressesOf({ client, node }: Call): readonly ClientAddress[] {
  return node.clientAddresses.find(client.local);
}

function writeFields(fields: Readonly<Record<string, string | number>>, out: RespWriter): void {
  const entries = Object.entries(fields);
  out.map(entries.length);
  for (const [name, value] of entries) {
    out.bulkText(name);
    out.bulkText(String(value));
  }
}

/** The fields that Redis' sentinels have for every server. */
function describe(name: string, { host, port }: ClientAddress, flags: string) {
  return {
    name,
    ip: host,
    port,
    runid: createHash("sha1").update(`${host}:${port}`).digest("hex"),
    flags,
    "link-pending-commands": 0,
    "link-refcount": 1,
    "last-ping-sent": 0,
    "last-ok-ping-reply": 0,
    "last-ping-reply": 0,
    "down-after-milliseconds": 1000,
  };
}
function describeMaster(name: string, [master, ...others]: readonly ClientAddress[]) {
  return {
    ...describe(name, master!, "master"),
    "info-refresh": 0,
    "role-reported": "master",
    "role-reported-time": 0,
    "config-epoch": 0,
    "num-slaves": others.length,
    "num-other-sentinels": others.length,
    quorum: Math.floor((others.length + 1) / 2) + 1,
    "failover-timeout": 1000,
    "parallel-syncs": 1,
  };
}

function masters(call: Call): void {
  const { out } = call;
  const addresses = addressesOf(call);
  const names = addresses.length === 0 ? [] : namesOf(call);
  out.array(names.length);
  for (const name of names) writeFields(describeMaster(name, addresses), out);
}
function master(call: Call): void {
  const addresses = addressesOf(call);
  if (addresses.length === 0) return call.out.error("ERR No such master with that name: no node can serve clients");
  writeFields(describeMaster(call.args[2]!, addresses), call.out);
}
function masterAddress(call: Call): void {
  const { out } = call;
  const [address] = addressesOf(call);
  if (address === undefined) return out.nilArray();
  out.array(2);
  out.bulkText(address.host);
  out.bulkText(String(address.port));
}

/** Lists all nodes except the master, as replicas or as the other sentinels. */
function others(flags: string): Handler {
  return (call) => {
    const [first, ...rest] = addressesOf(call);
    const { client, node, out } = call;
    const addresses = flags === "slave" ? rest : node.clientAddresses.otherSentinels?.(client.local) ?? rest;
    out.array(addresses.length);
    for (const address of addresses) {
      const fields = describe(`${address.host}:${address.port}`, address, flags);
      const ofReplica = first && { "master-link-status": "ok", "master-host": first.host, "master-port": first.port };
      writeFields(flags === "slave" ? { ...fields, ...ofReplica } : fields, out);
    }
  };
}

export const sentinelHandlers: Readonly<Record<string, Handler>> = {
  "sentinel|get-master-addr-by-name": masterAddress,
  "sentinel|masters": masters,
  "sentinel|master": master,
  "sentinel|replicas": others("slave"),
  "sentinel|slaves": others("slave"),
  "sentinel|sentinels": others("sentinel"),
  "sentinel|ckquorum": (call) => {
    const { length } = addressesOf(call);
    if (length === 0) call.out.error("NOQUORUM no node can serve clients");
    else call.out.status(`OK ${length} usable Sentinels. Quorum and failover authorization can be reached`);
  },
  // The coordinator takes the requests that can succeed.
  "sentinel|failover": ({ out }) =>
    out.error("ERR SENTINEL FAILOVER needs ordered replication, and no open transaction"),
  "sentinel|myid": ({ node, out }) => out.bulkText(node.processInfo.runId),
};

export const handoverCodec: HandoverCodec = {
  isRequest: ({ command }) => command.name === "sentinel|failover",
  replyFor(begun, all) {
    if (begun === all) return Reply.of(encode("+OK\r\n"));
    const shards = begun === 0 ? "" : ` in ${all - begun} of ${all} shards; the others fail over`;
    return Reply.of(encode(`-NOGOODSLAVE No suitable replica to promote${shards}\r\n`), ReplyKind.Error);
  },
};

/** See `PubSubCodec.switchMessages`. node-redis misses +switch-master, and reacts to +sdown and +slave. */
export function switchMessages(
  from: ClientAddress,
  to: ClientAddress,
  names: readonly string[],
  isLost: boolean,
  table: CommandTable,
): Request[] {
  const build = (channel: string, text: string) => buildRequest(table.find("publish")!, "PUBLISH", channel, text);
  const [former, next] = [from, to].map(({ host, port }) => `${host} ${port}`);
  return (names.length === 0 ? [DEFAULT_NAME] : names).flatMap((name) => {
    const switched = build("+switch-master", `${name} ${former} ${next}`);
    return isLost
      ? [build("+sdown", `master ${name} ${former}`), switched]
      : [switched, build("+slave", `slave ${from.host}:${from.port} ${former} @ ${name} ${next}`)];
  });
}
