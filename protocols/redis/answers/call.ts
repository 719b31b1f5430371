/** The contract of the commands that the node answers itself (answer.ts). */
import type { ClientView } from "../../../core/contracts/client_view.ts";
import type { NodeView } from "../../../core/frontend/node_view.ts";
import { After } from "../../../core/frontend/protocol.ts";
import { decode } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import type { Extent } from "../../../core/reports/insight.ts";
import type { CommandTable } from "../commands/command_table.ts";
import type { RedisSession } from "../session/session.ts";
import { RespWriter } from "../wire/encode.ts";

/** A handler's context. `args[0]` is the name of the command, `args[1]` may be a subcommand. */
export class Call {
  readonly request: Request;
  readonly client: ClientView;
  readonly session: RedisSession;
  readonly node: NodeView;
  readonly table: CommandTable;
  readonly out: RespWriter;
  #args: readonly string[] | undefined;

  constructor(request: Request, client: ClientView, node: NodeView, table: CommandTable, out: RespWriter) {
    this.request = request;
    this.client = client;
    this.session = client.session as RedisSession;
    this.node = node;
    this.table = table;
    this.out = out;
  }

  /** The arguments as strings. Decoded on first use, because the busiest handlers don't need them. */
  get args(): readonly string[] {
    return this.#args ??= Array.from({ length: this.request.argCount }, (_, arg) => decode(this.request.arg(arg)));
  }
}

/** Writes the reply. Returns what happens to the connection if it doesn't stay open. */
export type Handler = (call: Call) => After | void;

/** The nodes that a command such as SLOWLOG covers. Cluster clients ask each machine themselves. */
export function extentFor(client: ClientView, node: NodeView): Extent {
  return node.clusterClients?.isOwnPort(client.local) ? "machine" : "datacenter";
}
