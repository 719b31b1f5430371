/** The contract of the commands that the node answers itself (answer.ts). */
import type { ClientView } from "../../../core/client_view.ts";
import type { NodeView } from "../../../core/node_view.ts";
import { After } from "../../../core/protocol.ts";
import type { Request } from "../../../core/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import type { RedisSession } from "../session.ts";
import { RespWriter } from "../wire/encode.ts";

/** What a handler gets. `args[0]` is the name of the command, `args[1]` may be that of a subcommand. */
export interface Call {
  readonly args: readonly string[];
  readonly request: Request;
  readonly client: ClientView;
  readonly session: RedisSession;
  readonly node: NodeView;
  readonly table: CommandTable;
  readonly out: RespWriter;
}

/** Writes the reply. Returns what happens to the connection if it doesn't stay open. */
export type Handler = (call: Call) => After | void;
