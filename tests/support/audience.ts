/**
 * Publishers and subscribers for simulated clusters, and the check of what they have seen: a subscriber gets every
 * acknowledged message once, in each publisher's order and in the order of the writes to a key, until it is
 * disconnected.
 */
import { type Reply, textsOf } from "../../conf/tools/torture/client.ts";
import type { Random } from "../../core/system/random.ts";
import { type Client, type Command, isFailure } from "./concurrent_client.ts";

const EVENTS = "__keyspace@0__:event ";
const LISTS = ["apples", "pears", "plums", "figs"];
const SCRIPT =
  "for _, key in ipairs(KEYS) do redis.call('RPUSH', key, ARGV[1]) end redis.call('PUBLISH', 'news', ARGV[1])";

/** The ways to publish `text`. Those that write also append it to `lists`. */
const forms = {
  plain: (text) => [["PUBLISH", "news", text]],
  transaction: (
    text,
    lists,
  ) => [["MULTI"], ...lists.map((key) => ["RPUSH", key, text]), ["PUBLISH", "news", text], ["EXEC"]],
  script: (text, lists) => [["EVAL", SCRIPT, String(lists.length), ...lists, text]],
  event: (text) => [["SET", `event ${text}`, ""]],
} satisfies Record<string, (text: string, lists: readonly string[]) => Command[]>;
export type Form = keyof typeof forms;
export const ALL_FORMS = Object.keys(forms) as readonly Form[];
/** The form `event` needs this command first. */
export const ENABLE_EVENTS: Command = ["CONFIG", "SET", "notify-keyspace-events", "K$"];

export function isOfPublisher(key: string): boolean {
  return LISTS.includes(key) || key.startsWith("event ");
}

interface Message {
  readonly text: string;
  readonly publisher: Client;
  readonly lists: readonly string[];
  isAcknowledged: boolean;
}
export interface Subscriber {
  readonly name: string;
  readonly texts: string[];
  /** The number of messages that were sent before its subscription was confirmed. */
  readonly since: number;
  isConnected: boolean;
}

export class Audience {
  readonly subscribers: Subscriber[] = [];
  readonly #messages: Message[] = [];

  /** `listsMax`: the most keys of one request. */
  constructor(readonly random: Random, readonly forms: readonly Form[], readonly listsMax = 2) {}

  get acknowledgedCount(): number {
    return this.#messages.filter(({ isAcknowledged }) => isAcknowledged).length;
  }

  /** Returns when the connection has ended. */
  async subscribe(name: string, client: Client): Promise<void> {
    const patterns = this.forms.includes("event") ? ["news", `${EVENTS}*`] : ["news"];
    if (isFailure(await client.call("PSUBSCRIBE", ...patterns))) return;
    const subscriber: Subscriber = { name, texts: [], since: this.#messages.length, isConnected: true };
    this.subscribers.push(subscriber);
    for (let push; ([push] = await client.receive(1, Infinity)).length > 0;) {
      const [kind, , channel, text] = textsOf(push!);
      if (kind === "pmessage") subscriber.texts.push(channel === "news" ? text! : channel!.slice(EVENTS.length));
    }
    subscriber.isConnected = false;
  }

  /** Sends a pipeline of random messages. Returns the first failure, or else the last reply. */
  async publish(name: string, publisher: Client, count: number): Promise<Reply | undefined> {
    const pick = <T>(items: readonly T[]) => items[this.random.below(items.length)]!;
    const commands: Command[] = [];
    const sent = Array.from({ length: count }, (_, i) => {
      // Plain writes of a pipeline may overtake those for other owners.
      const form = pick(this.forms.filter((form) => form !== "event" || i === 0));
      const text = `${this.#messages.length} (${form} at ${name})`;
      const listCount = form === "plain" || form === "event" ? 0 : 1 + this.random.below(this.listsMax);
      const lists = [...new Set(Array.from({ length: listCount }, () => pick(LISTS)))];
      const message: Message = { text, publisher, lists, isAcknowledged: false };
      this.#messages.push(message);
      return { message, reply: commands.push(...forms[form](text, lists)) - 1 };
    });
    const replies = await publisher.pipeline(commands);
    for (const { message, reply } of sent) message.isAcknowledged = ![replies[reply]].flat().some(isFailure);
    return replies.find(isFailure) ?? replies[commands.length - 1];
  }

  /** Describes a message that a connected subscriber doesn't have yet. */
  findMissing(subscribers: readonly Subscriber[] = this.subscribers): string | undefined {
    for (const { name, texts, since } of subscribers.filter(({ isConnected }) => isConnected)) {
      const received = new Set(texts);
      const missing = this.#messages.slice(since).find(({ text, isAcknowledged }) =>
        isAcknowledged && !received.has(text)
      );
      if (missing !== undefined) return `the subscriber at ${name} is missing ${missing.text}`;
    }
  }
  /** Describes a message that has arrived when it shouldn't have. */
  async findViolation(reader: Client): Promise<string | undefined> {
    const replies = await reader.pipeline(LISTS.map((key) => ["LRANGE", key, "0", "-1"]));
    if (replies.length < LISTS.length || replies.some(isFailure)) return "failed to read the lists";
    for (const subscriber of this.subscribers) {
      const problem = this.#check(subscriber, replies.map(textsOf));
      if (problem !== undefined) return `the subscriber at ${subscriber.name} got ${problem}`;
    }
  }
  #check({ texts, since }: Subscriber, lists: readonly (readonly string[])[]): string | undefined {
    const expected = Map.groupBy(
      this.#messages.slice(since).filter((one) => one.isAcknowledged),
      (one) => one.publisher,
    );
    const [seen, positions] = [new Set<string>(), LISTS.map(() => -1)];
    for (const text of texts) {
      const message = this.#messages[parseInt(text)]!;
      if (seen.has(text)) return `${text} twice`;
      seen.add(text);
      const next = message.isAcknowledged && parseInt(text) >= since
        ? expected.get(message.publisher)!.shift()!
        : message;
      if (next !== message) return `${text} before ${next.text}`;
      for (const list of message.lists.map((key) => LISTS.indexOf(key))) {
        const position = lists[list]!.indexOf(text);
        if (position < 0) return `${text}, whose write isn't stored`;
        if (position < positions[list]!) return `${text} after the later write ${lists[list]![positions[list]!]}`;
        positions[list] = position;
      }
    }
  }
}
