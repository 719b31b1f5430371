/** A Redis client of a TestNodeView, for commands that the node answers itself. */
import type { ClientView } from "../../core/contracts/client_view.ts";
import type { After } from "../../core/frontend/protocol.ts";
import { ByteWriter } from "../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../core/pipeline/reply.ts";
import type { Users } from "../../protocols/redis/acl/users.ts";
import { answer } from "../../protocols/redis/answers/answer.ts";
import { RedisProtocol } from "../../protocols/redis/protocol/mod.ts";
import type { RedisSession } from "../../protocols/redis/session/session.ts";
import { clientView } from "./client_view.ts";
import { RecordingLogger } from "./recording_logger.ts";
import { newSession, requestOf, table } from "./redis_requests.ts";
import { fromLatin1, latin1 } from "./resp_value.ts";
import { SimClock } from "./sim_clock.ts";
import { TestNodeView } from "./test_node_view.ts";

const protocol = new RedisProtocol();

export class RedisAnswers {
  readonly commands = table.rows;
  readonly clock = new SimClock();
  readonly logger = new RecordingLogger();
  readonly node = new TestNodeView(this.clock, this.logger);
  readonly session: RedisSession;
  readonly client: ClientView;
  /** What happens to the connection after the last reply. */
  after: After | undefined;
  /** The last request to the datastore. */
  asked = "";
  /** Ids of clients that were closed. */
  readonly closed: number[] = [];

  constructor(password?: string) {
    this.node.auth.password = password;
    this.node.auth.users!.setPassword(password);
    this.session = this.open();
    this.client = this.node.open[0]!;
  }

  /** Opens another client. Ids are 1, 2, ...; this client is the first. */
  open(): RedisSession {
    const id = this.node.open.length + 1;
    const session = newSession(this.node.auth.password === undefined, this.node.auth.users as Users);
    const now = this.clock.now();
    this.node.open.push(clientView(session, {
      id,
      remote: `10.0.0.${id}:500${id}`,
      connectedAt: now,
      lastRequestAt: now,
      close: () => this.closed.push(id),
    }));
    return session;
  }

  /** The reply to a command, as one character per byte. */
  ask(...words: string[]): string {
    const out = new ByteWriter();
    this.after = answer(requestOf(...words), this.client, this.node, table, out);
    return latin1(out.take());
  }
  /**
   * The answer to a command about which the node asks datastores; undefined if it doesn't. The last reply is for all
   * further questions.
   */
  askDatastore(line: string, ...texts: string[]): string | undefined {
    const question = protocol.ask(requestOf(...line.split(" ")), this.client, this.node);
    if (question === undefined) return undefined;
    this.asked = question.parts.map(({ request: { bytes, end } }) => latin1(bytes.slice(0, end))).join("");
    const replies = question.parts.map((_, i) => {
      const text = texts[i] ?? texts.at(-1)!;
      const kind = text.startsWith("-") ? ReplyKind.Error : ReplyKind.Value;
      return new Reply().set(fromLatin1(text), 0, text.length, kind);
    });
    const out = new ByteWriter();
    question.answer(replies, out);
    return latin1(out.take());
  }
  /** Same as `ask`, with the arguments separated by spaces. */
  line(line: string): string {
    return this.ask(...line.split(" "));
  }
}

/** A bulk string. */
export function bulk(text: string): string {
  return `$${text.length}\r\n${text}\r\n`;
}
/** Bulk strings in an array. */
export function bulks(...texts: string[]): string {
  return `*${texts.length}\r\n${texts.map(bulk).join("")}`;
}
