/**
 * The queries between nodes for scripts and feeds.
 *
 *     dynomite.ask script HASH           the text of the script, or nil
 *     dynomite.ask publish CHANNEL       what PUBLISH would reply for the clients of that node
 *     dynomite.ask spublish CHANNEL      the same for SPUBLISH
 *     dynomite.ask feed JSON             see feed/sources.ts
 *     dynomite.ask log BYTES             see core/replication/feed/log_queries.ts
 */
import type { RackData } from "../../../core/contracts/rack_data.ts";
import type { NodeView } from "../../../core/frontend/node_view.ts";
import { After } from "../../../core/frontend/protocol.ts";
import { type ByteWriter, decode } from "../../../core/lib/bytes.ts";
import { ChannelKind, type Request } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { buildRequest } from "../wire/build_request.ts";
import { ReplyFormat, RespWriter } from "../wire/encode.ts";
import type { Scripts } from "./scripts.ts";

export function buildQuery({ ask }: CommandTable, topic: string, subject: Uint8Array): Request {
  return buildRequest(ask, ask.name, topic, subject);
}

export function answerQuery(
  query: Request,
  scripts: Scripts,
  feeds: { answer(query: Uint8Array, rack: RackData): Uint8Array | undefined } | undefined,
  { pubsub, rackData }: NodeView,
  bytes: ByteWriter,
): After {
  const out = new RespWriter(bytes, ReplyFormat.Resp2);
  const [topic, subject] = [decode(query.arg(1)), query.arg(2)];
  const script = topic === "script" ? scripts.get(decode(subject).toLowerCase()) : undefined;
  const text = topic === "feed"
    ? feeds?.answer(subject, rackData!)
    : topic === "log"
    ? rackData!.logs.answer(subject)
    : script?.text;
  if (text !== undefined) out.bulk(text);
  else if (topic === "publish") out.integer(pubsub.countReceivers(ChannelKind.Channel, subject));
  else if (topic === "spublish") out.integer(pubsub.countReceivers(ChannelKind.Shard, subject));
  else out.nil();
  return After.Continue;
}
