/**
 * Finds out whether a server refuses any of the commands that replication needs. Managed servers rename some, and the
 * node's user may not be permitted to run others. Each command is probed in a form that changes nothing.
 */
import { decode } from "../../../core/lib/bytes.ts";
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import type { Logger } from "../../../core/system/logger.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { commandOf } from "../wire/build_request.ts";
import { readOutage } from "../wire/failures.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { isError } from "../wire/reply_parser.ts";
import { hasCommand } from "../wire/transaction_codec.ts";

interface Probe {
  readonly name: string;
  readonly args: readonly string[];
  /** The error of a server that allows the command. */
  readonly error?: RegExp;
  /** The consequence if the server refuses the command, for the node log. */
  readonly consequence: string;
  /** True if replicas stay consistent without the command. Managed servers often refuse it. */
  readonly isOptional?: boolean;
  /** True if no request is refused for lack of the command (effects/shared.ts). */
  readonly hasFallback?: boolean;
}

const KEY = "dynomite:alive?";
const NO_REPLICA = "This node can't keep a replica in it";
const NO_SOURCE = "Its keys can't be copied to other replicas";
const NO_QUERY = "Writes whose replication needs this command are refused, and so are most scripts";

const probes: readonly Probe[] = [
  { name: "DUMP", args: [KEY], consequence: `${NO_SOURCE}. ${NO_QUERY}` },
  { name: "PEXPIRETIME", args: [KEY], consequence: `${NO_SOURCE}. ${NO_QUERY}` },
  { name: "XLEN", args: [KEY], consequence: NO_QUERY },
  { name: "HMGET", args: [KEY, ""], consequence: NO_QUERY },
  { name: "SCAN", args: ["0", "COUNT", "1"], consequence: NO_SOURCE },
  {
    name: "RESTORE",
    args: [KEY, "-1", ""],
    error: /Invalid TTL/,
    consequence: "It can't be resynced from other replicas",
  },
  { name: "UNLINK", args: [KEY], consequence: "Keys that it no longer owns can't be deleted" },
  { name: "EXISTS", args: [KEY], consequence: "Replicas can differ in keys that expire or are evicted" },
  {
    name: "INFO",
    args: ["keyspace"],
    consequence: "This node doesn't know how many keys it has, nor whether fields of its hashes expire",
  },
  {
    name: "CLIENT TRACKING",
    args: ["OFF"],
    consequence: "Most functions (FCALL) and scripts that load code are refused, because their changes can't be found",
    isOptional: true,
  },
  {
    name: "XINFO GROUPS",
    args: [KEY],
    error: /no such key/,
    consequence: "Other datacenters report too much lag for consumer groups",
    isOptional: true,
    hasFallback: true,
  },
  {
    name: "ZRANGE",
    args: [KEY, "0", "0"],
    consequence: "Sorted sets that are trimmed in several datacenters are sent as whole values",
    isOptional: true,
    hasFallback: true,
  },
  // MULTI and EXEC come last: a server that refuses only EXEC would queue all subsequent commands.
  { name: "MULTI", args: [], consequence: NO_REPLICA },
  { name: "EXEC", args: [], error: /without MULTI/, consequence: NO_REPLICA },
];

/** The commands with which a recorded script queries the results of its writes. */
const SCRIPT_QUERIES = ["DUMP", "PEXPIRETIME", "XLEN", "HMGET"];

/** The text of an error reply, without the arguments that the server quotes for an unknown command. */
export function reasonOf({ bytes, start, end }: Reply): string {
  return decode(bytes.subarray(start + 1, end)).replace(/, with args beginning with.*/s, "").trim();
}

/** The value in the reply to CONFIG GET of one setting; undefined if the server doesn't report it. */
export function settingOf(reply: Reply): string | undefined {
  const cursor = new ReplyCursor().begin(reply);
  return cursor.count === 2 ? cursor.next().next().text : undefined;
}

/** True if the error says that the server lacks the command, or that the node's user may not run it. */
export function isDenied(reply: Reply): boolean {
  return isError(reply.bytes, reply.start) &&
    /^(?:EXECABORT [^:]*: )?(?:NOPERM |ERR unknown (?:sub)?command)/i.test(reasonOf(reply));
}

/** True for any error except a temporary outage. */
export function isRefusal(reply: Reply): boolean {
  return reply.kind === ReplyKind.Error && readOutage(reply) === undefined;
}

/** The error for a client whose write isn't run, because the server refuses a command that replication needs. */
export function refusalOf(command: string, reason: string): string {
  return `ERR Dynomite: The request can't be replicated, because the datastore refuses ${command}: ${reason}`;
}

export class ServerRights {
  readonly #table: CommandTable;
  readonly #logger: Logger;
  readonly #datastore: string;
  /** The server's errors, by the names of the commands. */
  #refused: ReadonlyMap<string, string> = new Map();
  #allowsAll = true;
  #lastDenial = "";

  /** `datastore` is the address of the server, for the node log. */
  constructor(table: CommandTable, logger: Logger, datastore: string) {
    this.#table = table;
    this.#logger = logger;
    this.#datastore = datastore;
  }

  /** Tries all commands, and logs those that are newly refused. Rejects if the server can't keep a replica. */
  async check(ask: (command: Uint8Array) => Promise<Reply>): Promise<void> {
    const replies = await Promise.all(probes.map(({ name, args }) => ask(commandOf(...name.split(" "), ...args))));
    const refused = new Map<string, string>();
    probes.forEach(({ name, error, consequence, isOptional }, i) => {
      const reply = replies[i]!;
      // A server checks the name and the permissions before it replies BUSY or OOM.
      if (!isRefusal(reply)) return;
      const reason = reasonOf(reply);
      if (error?.test(reason) || /^(?:WRONGTYPE|CROSSSLOT) /.test(reason)) return;
      refused.set(name, reason);
      if (this.#refused.has(name)) return;
      this.#logger[isOptional ? "warn" : "error"](
        "datastore {datastore} refuses {command}: {reason}. {consequence}",
        { datastore: this.#datastore, command: name, reason, consequence },
      );
    });
    this.#refused = refused;
    this.#allowsAll = probes.every(({ name, hasFallback }) => hasFallback || !refused.has(name));
    const reason = refused.get("MULTI") ?? refused.get("EXEC");
    if (reason !== undefined) throw new Error(reason);
  }
  get allowsAll(): boolean {
    return this.#allowsAll;
  }

  /** Returns the error for a request that needs the command; undefined if the server allows it. */
  #refusal(command: string): string | undefined {
    const reason = this.#refused.get(command);
    return reason === undefined ? undefined : refusalOf(command, reason);
  }
  /** Like `#refusal`, for a script whose changes have to be found with these commands. */
  scriptRefusal(queries: readonly string[] = SCRIPT_QUERIES): string | undefined {
    return queries.map((name) => this.#refusal(name)).find(Boolean);
  }
  /** Like `#refusal`, for a command or a transaction of the node itself. */
  queryRefusal(query: Request): string | undefined {
    if (this.#refused.size === 0) return undefined;
    let refusal: string | undefined;
    const isRefused = ({ command: { name } }: Request) =>
      (refusal = this.#refusal(name.toUpperCase().replace("|", " "))) !== undefined;
    hasCommand(this.#table, query, query.copy(), isRefused);
    return refusal;
  }

  /** Logs that the server has denied a command of its replica, which keeps retrying it. */
  logDenied(error: Reply): void {
    const reason = reasonOf(error);
    if (reason === this.#lastDenial) return;
    this.#lastDenial = reason;
    this.#logger.error(
      "datastore {datastore} refuses a command that replication needs: {reason}. The replica lags until it is " +
        "allowed",
      { datastore: this.#datastore, reason },
    );
  }
}
