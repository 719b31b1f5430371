/**
 * What a node asks the others for a script. No datastore has a part in it.
 *
 *     dynomite.ask script HASH           the text of the script, or nil
 *     dynomite.ask publish CHANNEL       what PUBLISH would reply for the clients of that node
 *     dynomite.ask spublish CHANNEL      the same for SPUBLISH
 */
import { type ByteWriter, decode } from "../../../core/lib/bytes.ts";
import { After } from "../../../core/protocol.ts";
import type { PubSub } from "../../../core/pubsub/pubsub.ts";
import { ChannelKind, type Request } from "../../../core/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import type { Scripts } from "../effects/scripts.ts";
import { buildRequest } from "../wire/build_request.ts";
import { ReplyFormat, RespWriter } from "../wire/encode.ts";

export function buildQuestion({ ask }: CommandTable, topic: string, subject: Uint8Array): Request {
  return buildRequest(ask, ask.name, topic, subject);
}

export function answerQuestion(question: Request, scripts: Scripts, pubsub: PubSub, bytes: ByteWriter): After {
  const out = new RespWriter(bytes, ReplyFormat.Resp2);
  const [topic, subject] = [decode(question.arg(1)), question.arg(2)];
  const script = topic === "script" ? scripts.get(decode(subject).toLowerCase()) : undefined;
  if (script !== undefined) out.bulk(script.text);
  else if (topic === "publish") out.integer(pubsub.countReceivers(ChannelKind.Channel, subject));
  else if (topic === "spublish") out.integer(pubsub.countReceivers(ChannelKind.Shard, subject));
  else out.nil();
  return After.Continue;
}
