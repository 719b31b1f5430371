/**
 * CLIENT PAUSE and UNPAUSE, which cover all nodes. A tool may take the reply to a pause as proof that no write follows,
 * so that waits for the running requests, and is an error unless each node has confirmed.
 */
import type { ClientView } from "../../../core/contracts/client_view.ts";
import { type Query, waitFor } from "../../../core/contracts/query.ts";
import type { NodeView } from "../../../core/frontend/node_view.ts";
import { listOf } from "../../../core/lib/amounts.ts";
import { ByteWriter } from "../../../core/lib/bytes.ts";
import { ReplyKind } from "../../../core/pipeline/reply.ts";
import { type Request, Scope } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { buildRequest } from "../wire/build_request.ts";
import { ReplyFormat, RespWriter } from "../wire/encode.ts";
import { isError } from "../wire/reply_parser.ts";
import { Call, extentFor } from "./call.ts";
import { clientHandlers } from "./client.ts";

export const pauseCommands: ReadonlySet<string> = new Set(["client|pause", "client|unpause"]);

export function askToPause(request: Request, client: ClientView, node: NodeView, table: CommandTable): Query {
  const { name } = request.command;
  const written = new ByteWriter();
  clientHandlers[name]!(new Call(request, client, node, table, new RespWriter(written, ReplyFormat.Resp2)));
  const copyOwn = (out: ByteWriter) => out.copy(written.bytes, 0, written.length);
  if (isError(written.bytes, 0)) return { parts: [], answer: (_, out) => copyOwn(out) };

  let isQuiet = true;
  // Two pauses would wait for each other.
  const running = node.ring.awaitAnswers?.((other) => name === "client|pause" && other.lastCommand !== name);
  const relayed = buildRequest(request.command, ...Array.from({ length: request.argCount }, (_, i) => request.arg(i)));
  const isFirst = request.scope === Scope.Ring;
  const machines = isFirst && extentFor(client, node) !== "machine" ? node.ring.allOtherMachines?.() ?? [] : [];
  const workers = (isFirst ? node.workers?.others ?? [] : []).map((via) => ({ name: "a worker of this node", via }));
  const others = [...workers, ...machines];
  const asked = others.filter(({ via }) => via !== undefined);
  return {
    parts: [
      ...asked.map(({ via }) => ({ request: relayed, isLocal: true, via: via! })),
      ...running ? [waitFor(running.then((isDone) => void (isQuiet = isDone)), relayed)] : [],
    ],
    answer(replies, out) {
      const hasFailed = (other: typeof others[number]) =>
        other.via === undefined || replies[asked.indexOf(other)]!.kind === ReplyKind.Error;
      const failed = [...isQuiet ? [] : ["this node"], ...new Set(others.filter(hasFailed).map(({ name }) => name))];
      if (failed.length === 0) return copyOwn(out);
      const rest = name === "client|pause"
        ? "so writes may go on there. The other nodes are paused until the timeout, or CLIENT UNPAUSE"
        : "so a pause may last until its timeout there";
      new RespWriter(out, ReplyFormat.Resp2).error(`ERR Dynomite: No confirmation from ${listOf(failed)}, ${rest}`);
    },
  };
}
