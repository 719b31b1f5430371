/**
 * Memcached's text protocol for a `Connection`. A storage command has its data as the last word, and no length:
 *
 *     reply                                   becomes
 *     STORED, HD, 17                          the line
 *     VA 2 f5, and the data                   [data, "f5"]
 *     VALUE k 5 2 9, the data, and END        [["k", data, "5", "9"]], with an element for each item
 *     STAT pid 7, and END                     [["pid", "7"]]
 */
import { ByteWriter, decodeLatin1, encode, LF } from "../../../../core/lib/bytes.ts";
import type { Wire } from "../../../../protocols/redis/wire/client/connection.ts";
import { BadResp, type Command, ErrorReply, type Reply } from "../../../../protocols/redis/wire/client/resp.ts";
import type { Input } from "../../../../protocols/redis/wire/input.ts";

/** The index of the data's length among the words of each storage command. */
const LENGTH_WORDS = new Map<unknown, number>([
  ...["set", "add", "replace", "append", "prepend", "cas"].map((name) => [name, 4] as const),
  ["ms", 2],
]);
const LINE_BYTES_MAX = 4096;
const ERROR = /^(CLIENT_|SERVER_)?ERROR/;

export const memcachedWire: Wire = {
  encode(commands) {
    const out = new ByteWriter();
    for (const command of commands) writeCommand(command, out);
    return out.take();
  },
  createParser: (input) => new ReplyParser(input),
  login: (user = "default", password) => ["set", "login", "0", "0", `${user} ${password}`],
};

function writeCommand(command: Command, out: ByteWriter): void {
  const bytesOf = (word: Command[number]) => typeof word === "string" ? encode(word) : word;
  const lengthWord = LENGTH_WORDS.get(command[0]);
  const data = lengthWord === undefined ? undefined : bytesOf(command.at(-1)!);
  const words = data === undefined ? command : command.slice(0, -1).toSpliced(lengthWord!, 0, `${data.length}`);
  for (const [i, word] of words.entries()) {
    out.copy(bytesOf(word));
    out.ascii(i + 1 < words.length ? " " : "\r\n");
  }
  if (data === undefined) return;
  out.copy(data);
  out.ascii("\r\n");
}

class ReplyParser {
  /** The elements of the reply that ends with the next `END`. */
  #elements: Reply[] = [];

  constructor(readonly input: Input) {}

  /** Returns undefined if the input has no whole reply. */
  next(): Reply | undefined {
    for (;;) {
      const { unread } = this.input;
      const lineBytes = unread.indexOf(LF) + 1;
      if ((lineBytes || unread.length) > LINE_BYTES_MAX) throw new BadResp("a line of the reply is too long");
      if (lineBytes === 0) return undefined;
      const line = decodeLatin1(unread, 0, lineBytes).trimEnd();
      const [code, ...words] = line.split(" ");
      if (code === "VA" || code === "VALUE") {
        const [length = ""] = words.splice(code === "VA" ? 0 : 2, 1);
        if (!/^\d{1,10}$/.test(length)) throw new BadResp(`expected the length of a value, got "${line}"`);
        const end = lineBytes + Number(length);
        if (unread.length < end + 2) return undefined;
        const data = this.input.take(end + 2).subarray(lineBytes, end);
        if (code === "VA") return [data, ...words];
        this.#elements.push(words.map((word): Reply => word).toSpliced(1, 0, data));
        continue;
      }
      this.input.take(lineBytes);
      if (code === "STAT") this.#elements.push([words[0]!, words.slice(1).join(" ")]);
      else {
        const elements = this.#elements;
        this.#elements = [];
        return code === "END" ? elements : ERROR.test(line) ? new ErrorReply(line) : line;
      }
    }
  }
}
