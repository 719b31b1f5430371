/** The lines of CLIENT LIST, and the filters of CLIENT LIST and CLIENT KILL: those of Redis 8 and Valkey 9. */
import type { ClientView } from "../../../core/contracts/client_view.ts";
import type { NodeView } from "../../../core/frontend/node_view.ts";
import { ChannelKind } from "../../../core/pipeline/request.ts";
import { usersOf } from "../acl/users.ts";
import { RedisSession } from "../session/session.ts";
import { isResp3 } from "../wire/encode.ts";
import { isInteger } from "../wire/integers.ts";
import { Problem } from "../wire/problem.ts";
import type { Call } from "./call.ts";

/** A client's fields, in output order. Features that this node doesn't have are shown as unused. */
export interface ClientLine {
  readonly client: ClientView;
  readonly fields: Readonly<Record<string, string | number>>;
}

/** The request being answered, with its client. The request counts toward that client's `qbuf`. */
export type Caller = Pick<Call, "client" | "request" | "node">;

export function describeClient(client: ClientView, { client: self, request, node }: Caller): ClientLine {
  const session = client.session instanceof RedisSession ? client.session : undefined;
  const transaction = session?.transaction;
  const { gate, pubsub } = node;
  const now = node.clock.now();
  const count = (kind: ChannelKind) => pubsub.subscriptionsOf(client, kind).size;
  const tracked = node.tracking.find(client);
  const flags = (gate.isMonitor(client) ? "O" : client.session.isReplica ? "S" : "") +
    (pubsub.isSubscriber(client) ? "P" : "") +
    (transaction === undefined ? "" : "x") + (client.replies.isBlocked || gate.isWaiting(client) ? "b" : "") +
    (session?.noEvict ? "e" : "") + (session?.noTouch ? "T" : "") +
    (tracked === undefined ? "" : `t${tracked.isBroken ? "R" : ""}${tracked.options.prefixes ? "B" : ""}`);
  const seconds = (since: number) => Math.max(0, Math.floor((now - since) / 1000));
  const { usage } = client;
  // Without a replication log, only the datastore counts them.
  const watch = client.watchedKeys === undefined ? 0 : client.watchedKeys.keys?.length;
  const fields = {
    id: client.id,
    addr: client.remote,
    laddr: client.local,
    fd: client.id % 2 ** 31,
    name: session?.name ?? "",
    age: seconds(client.connectedAt),
    idle: seconds(client.lastRequestAt),
    flags: flags || "N",
    db: client.session.database,
    sub: count(ChannelKind.Channel),
    psub: count(ChannelKind.Pattern),
    ssub: count(ChannelKind.Shard),
    multi: transaction?.commands.length ?? -1,
    ...watch !== undefined && { watch },
    qbuf: client === self ? request.end - request.start : 0,
    "qbuf-free": 0,
    "argv-mem": 0,
    "multi-mem": client.queuedBytes,
    rbs: 0,
    rbp: 0,
    obl: client.outputBytes,
    oll: client.pendingRequests,
    omem: client.outputBytes,
    "tot-mem": client.outputBytes + client.queuedBytes,
    events: "r",
    cmd: client.lastCommand,
    user: session?.user.label ?? "default",
    redir: tracked?.options.redirect ?? -1,
    resp: isResp3(session?.replyFormat ?? 0) ? 3 : 2,
    "lib-name": session?.library ?? "",
    "lib-ver": session?.libraryVersion ?? "",
    "tot-net-in": usage?.received_bytes ?? 0,
    "tot-net-out": usage?.sent_bytes ?? 0,
    "tot-cmds": usage?.requests ?? 0,
    "tot-errors": usage?.errors ?? 0,
    "tot-slow": usage?.slow_requests ?? 0,
  };
  return { client, fields };
}

export function clientsOf(caller: Caller): ClientLine[] {
  return Array.from(caller.node.clients.list(), (client) => describeClient(client, caller));
}

export function textOf({ fields }: ClientLine): string {
  return Object.entries(fields).map(([name, value]) => `${name}=${value}`).join(" ");
}

/** The filters whose field has to be equal. */
const equalFields = new Set(["addr", "laddr", "name", "db", "lib-name", "lib-ver"]);
/** For each of these filters, the field that has to be at least as large. */
const minimumFields = new Map([["maxage", "age"], ["idle", "idle"]]);
const types = ["normal", "master", "replica", "slave", "pubsub"];

type Condition = (line: ClientLine, self: ClientView) => boolean;

export interface ClientFilter {
  /** `self` is the client that sent the command. */
  matches(line: ClientLine, self: ClientView): boolean;
}

/**
 * Reads the filters from `args[first]` on. All of them have to match. Returns an error if they are invalid.
 * `skipsSelf`: exclude the calling client, unless SKIPME overrides that.
 */
export function readFilter(
  args: readonly string[],
  first: number,
  skipsSelf: boolean,
  node: NodeView,
): ClientFilter | Problem {
  const conditions: Condition[] = [];
  for (let arg = first; arg < args.length; arg += 2) {
    const [word, value] = [args[arg]!.toLowerCase(), args[arg + 1]];
    if (value === undefined) return new Problem("ERR syntax error");
    if (word === "id") {
      const ids = new Set<number>();
      while (args[arg + 1] !== undefined && (ids.size === 0 || /^\d+$/.test(args[arg + 1]!))) {
        if (!/^\d+$/.test(args[arg + 1]!) || Number(args[arg + 1]) === 0) {
          return new Problem(skipsSelf ? "ERR client-id should be greater than 0" : "ERR Invalid client ID");
        }
        ids.add(Number(args[++arg]));
      }
      arg--;
      conditions.push(({ client }) => ids.has(client.id));
    } else if (word === "skipme") {
      if (!/^(yes|no)$/i.test(value)) return new Problem("ERR syntax error");
      skipsSelf = value.toLowerCase() === "yes";
    } else {
      const condition = readCondition(word, value, node);
      if (condition instanceof Problem) return condition;
      conditions.push(condition);
    }
  }
  if (skipsSelf) conditions.push(({ client }, self) => client !== self);
  return { matches: (line, self) => conditions.every((condition) => condition(line, self)) };
}

function readCondition(word: string, value: string, node: NodeView): Condition | Problem {
  if (equalFields.has(word)) return ({ fields }) => String(fields[word]) === value;
  const minimum = minimumFields.get(word);
  if (minimum !== undefined) {
    if (!isInteger(value)) return new Problem(`ERR ${word} is not an integer or out of range`);
    if (Number(value) <= 0) return new Problem(`ERR ${word} should be greater than 0`);
    return ({ fields }) => Number(fields[minimum]) >= Number(value);
  }
  switch (word) {
    case "type": {
      const type = value.toLowerCase();
      if (!types.includes(type)) return new Problem(`ERR Unknown client type '${value}'`);
      const typeOf = (flags: string) => flags.includes("S") ? "replica" : flags.includes("P") ? "pubsub" : "normal";
      return ({ fields }) => type.replace("slave", "replica") === typeOf(String(fields.flags));
    }
    case "user":
      if (!usersOf(node).all.some(({ label }) => label === value)) return new Problem(`ERR No such user '${value}'`);
      return ({ fields }) => fields.user === value;
    case "flags":
      return ({ fields }) => [...value].every((flag) => String(fields.flags).includes(flag));
    case "ip":
      return ({ fields }) => String(fields.addr).replace(/:\d+$/, "") === value;
    default:
      return new Problem("ERR syntax error");
  }
}
