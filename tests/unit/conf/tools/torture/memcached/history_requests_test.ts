import { assert, assertEquals, assertGreater } from "@std/assert";
import type { Reply } from "../../../../../../conf/tools/torture/client.ts";
import { Histories } from "../../../../../../conf/tools/torture/histories.ts";
import { memcachedKinds } from "../../../../../../conf/tools/torture/memcached/history_requests.ts";
import { SeededRandom } from "../../../../../../core/system/random.ts";

const bugs = {
  "cas ignores its token": "cas",
  "cas fails without a reason": "cas",
  "incr counts twice": "incr",
  "decr is lost": "decr",
  "append is lost": "append",
  "prepend appends": "prepend",
  "add overwrites": "add",
  "replace creates": "replace",
  "delete keeps the item": "delete",
} as const;
type Bug = keyof typeof bugs;

/** One Memcached server. */
class Server {
  readonly #items = new Map<string, { readonly value: string; readonly cas: number }>();
  #lastCas = 0;

  constructor(readonly bug?: Bug) {}

  run([name, ...words]: readonly string[]): Reply {
    const { bug } = this;
    const [key, data] = [words[name === "gat" ? 1 : 0]!, words.at(-1)!];
    const item = this.#items.get(key);
    const store = (value: string, reply = "STORED") => (this.#items.set(key, { value, cas: ++this.#lastCas }), reply);
    if (name!.startsWith("g")) return item ? [[key, item.value, "0", `${item.cas}`]] : [];
    if (name === "set") return store(data);
    if (name === "add") return item && bug !== "add overwrites" ? "NOT_STORED" : store(data);
    if (name === "replace") return item || bug === "replace creates" ? store(data) : "NOT_STORED";
    if (item === undefined) return name!.endsWith("pend") ? "NOT_STORED" : "NOT_FOUND";
    const count = (delta: number) => store(`${+item.value + delta}`, `${+item.value + delta}`);
    switch (name) {
      case "append":
        return bug === "append is lost" ? "STORED" : store(item.value + data);
      case "prepend":
        return store(bug === "prepend appends" ? item.value + data : data + item.value);
      case "incr":
        return count(bug === "incr counts twice" ? 2 * +data : +data);
      case "decr":
        return bug === "decr is lost" ? `${+item.value - +data}` : count(-data);
      case "cas":
        if (bug === "cas fails without a reason") return "EXISTS";
        return item.cas === +words[3]! || bug === "cas ignores its token" ? store(data) : "EXISTS";
      default:
        if (bug !== "delete keeps the item") this.#items.delete(key);
        return "DELETED";
    }
  }
}

/** Four concurrent clients. One of 50 requests gets no reply, and half of those have run. */
async function check(server: Server) {
  let now = 0;
  const [histories, random] = [new Histories(() => now++, memcachedKinds(true)), new SeededRandom(1)];
  const send = async (command: readonly string[]) => {
    for (let turns = random.below(8); turns > 0; turns--) await Promise.resolve();
    const fate = random.below(100);
    const reply = fate === 0 ? undefined : server.run(command);
    return fate === 1 ? undefined : reply;
  };
  await Promise.all(Array.from({ length: 4 }, async () => {
    for (let i = 0; i < (server.bug ? 120 : 1000); i++) {
      await histories.run({ datacenter: "dc1", node: "node1", onlyReads: false, random, send });
    }
  }));
  return histories.finish();
}

Deno.test("memcachedKinds() accepts a correct server, even if replies are lost", async () => {
  const { operations, examples } = await check(new Server());
  assertEquals(examples, []);
  assertGreater(operations, 3000);
});

for (const [bug, command] of Object.entries(bugs)) {
  Deno.test(`memcachedKinds() finds a server whose ${bug}`, async () => {
    const { examples } = await check(new Server(bug as Bug));
    const texts = examples.flatMap(({ operations }) => operations.map(({ text }) => text));
    assert(texts.some((text) => text.includes(`${command} `)), texts.join("\n"));
  });
}
