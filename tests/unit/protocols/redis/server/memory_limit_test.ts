import { assertEquals } from "@std/assert";
import { decode, encode } from "../../../../../core/lib/bytes.ts";
import { noSink, Reply, ReplyKind, type ReplySink } from "../../../../../core/pipeline/reply.ts";
import { MemoryLimit } from "../../../../../protocols/redis/server/memory_limit.ts";
import { commandOf } from "../../../../../protocols/redis/wire/build_request.ts";

const notes = { readLimitCommand: commandOf("READ"), writeLimitCommand: (note: string) => commandOf("NOTE", note) };

/** A server that knows `maxmemory` and transactions, and runs its commands when the test says so. */
class Server {
  readonly isOpen = true;
  readonly waiting: [words: string[], sink: ReplySink][] = [];
  limit = "1000";
  #note = "";
  #queued: string[][] | undefined;

  constructor(readonly refused: string) {}

  sendCommand(command: Uint8Array, sink: ReplySink): void {
    this.waiting.push([decode(command).split("\r\n").filter((word) => /^\w/.test(word)), sink]);
  }
  ask(command: Uint8Array): Promise<Reply> {
    this.sendCommand(command, noSink);
    return Promise.resolve(Reply.of(encode(this.#run(this.waiting.pop()![0]))));
  }
  /** Ends the connection. */
  disconnect(): void {
    this.waiting.length = 0;
    this.#queued = undefined;
  }
  /** Runs the next command. A GET and its SET are read together. */
  step(): void {
    const [words, sink] = this.waiting.shift()!;
    const reply = this.#run(words);
    sink.onReply(0, Reply.of(encode(reply), reply[0] === "-" ? ReplyKind.Error : ReplyKind.Value));
    if (words[1] === "GET" && this.#queued === undefined) this.step();
  }
  #run(words: string[]): string {
    const queued = this.#queued;
    if (words[0] === "NOTE") this.#note = words[1]!;
    if (words[0] === "NOTE" || words[0] === "READ") return `+${this.#note}\r\n`;
    if (words[0] === "EXEC") this.#queued = undefined;
    if (words.includes(this.refused) && this.#queued === undefined) return "-ERR refused\r\n";
    if (words[0] === "EXEC") return `*2\r\n${queued!.map((words) => this.#run(words)).join("")}`;
    if (words[0] === "MULTI") this.#queued = [];
    else if (queued !== undefined) queued.push(words);
    else if (words[1] === "SET") this.limit = words[3]!;
    else return `%1\r\n+maxmemory\r\n+${this.limit}\r\n`;
    return "+OK\r\n";
  }
}

for (const refused of ["nothing", "EXEC", "SET"]) {
  Deno.test(`sendPast() keeps a limit that is set at any moment, if the server refuses ${refused}`, () => {
    for (const wanted of ["2000", "0", "500"]) {
      for (let moment = 0; moment <= 14; moment++) {
        const server = new Server(refused);
        const limit = new MemoryLimit(server, notes);
        // Two replicas have asked for the memory at the same time.
        for (const bytes of [10, 20]) limit.sendPast({ usedBytes: 1100, limitBytes: 1000 }, bytes, () => {});
        for (let step = 0; step < 22; step++) {
          if (step === moment) {
            if (server.waiting.length === 0) assertEquals(server.limit, "1000");
            server.limit = wanted;
          }
          if (server.waiting.length > 0) server.step();
        }
        assertEquals([server.limit, server.waiting.length], [wanted, 0], `set before step ${moment}`);
      }
    }
  });
}

Deno.test("onOpening() restores the limit wherever a connection has ended, unless it was changed since", async () => {
  for (const later of [undefined, "3000"]) {
    for (let steps = 0; steps <= 6; steps++) {
      const server = new Server("nothing");
      new MemoryLimit(server, notes).sendPast({ usedBytes: 1100, limitBytes: 1000 }, 10, () => {});
      for (let step = 0; step < steps; step++) server.step();
      server.disconnect();
      server.limit = later ?? server.limit;
      await new MemoryLimit(server, notes).onOpening();
      assertEquals(server.limit, later ?? "1000", `after ${steps} steps`);
    }
  }
});
