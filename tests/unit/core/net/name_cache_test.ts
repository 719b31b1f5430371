import { assertEquals } from "@std/assert";
import { NameCache } from "../../../../core/net/name_cache.ts";
import { sleep } from "../../../../core/system/clock.ts";
import { type Connection, formatAddress } from "../../../../core/system/transport.ts";
import { SimClock } from "../../../support/sim_clock.ts";

/** ::1 refuses connections, ::2 is silent, and all other addresses accept them. */
function setUp() {
  const clock = new SimClock();
  const dns = { answer: ["10.0.0.1"] as string[] | Error, delayMs: 1, count: 0 };
  const closed: string[] = [];
  const cache = new NameCache({
    listen: () => Promise.reject(new Error("not used")),
    async lookUp() {
      dns.count++;
      await sleep(dns.delayMs, clock);
      if (dns.answer instanceof Error) throw dns.answer;
      return dns.answer;
    },
    async connect(address, timeoutMs) {
      const remote = formatAddress(address);
      if (remote === "[::2]:1") await sleep(timeoutMs, clock);
      if (remote.startsWith("[")) throw new Error("no connection");
      return { remote, close: () => void closed.push(remote) } as unknown as Connection;
    },
  }, clock);
  /** Returns the address or the error, and the time that it took. */
  async function connect(host = "a.example") {
    const begunAt = clock.now();
    let outcome: string | undefined;
    cache.connect({ kind: "tcp", host, port: 1 }, 1000).then((c) => outcome = c.remote, (e) => outcome = e.message);
    await clock.until(() => outcome !== undefined);
    return [outcome, clock.now() - begunAt];
  }
  return { clock, dns, closed, connect };
}

Deno.test("NameCache keeps the result of a lookup that outlasts the connect timeout", async () => {
  const { dns, connect } = setUp();
  dns.delayMs = 1500;
  assertEquals(await connect(), ["failed to look up a.example: no answer yet", 1000]);
  assertEquals(await connect(), ["10.0.0.1:1", 500]);
  assertEquals(await connect(), ["10.0.0.1:1", 0]);
  assertEquals(await connect("10.0.0.9"), ["10.0.0.9:1", 0]);
  assertEquals(dns.count, 1);
});

Deno.test("NameCache uses the last address while name servers fail, but not once the name is gone", async () => {
  const { clock, dns, connect } = setUp();
  await connect();
  Object.assign(dns, { answer: new Error("timed out"), delayMs: 10_000 });
  for (let round = 0; round < 2; round++) {
    await clock.run(60_000);
    assertEquals([await connect(), await connect()], [["10.0.0.1:1", 100], ["10.0.0.1:1", 0]]);
  }
  Object.assign(dns, { answer: [], delayMs: 1 });
  await clock.run(60_000);
  assertEquals(await connect(), ["failed to look up a.example: unknown host", 1]);
});

Deno.test("NameCache follows a changed address, and closes a connection that used an outdated one", async () => {
  const { clock, dns, closed, connect } = setUp();
  dns.answer = ["::1"];
  await connect();
  dns.answer = ["10.0.0.2"];
  assertEquals(await connect(), ["10.0.0.2:1", 1]);
  await clock.run(1000);
  Object.assign(dns, { answer: ["10.0.0.3"], delayMs: 5000 });
  await connect();
  await clock.run(5000);
  assertEquals([closed, await connect()], [["10.0.0.2:1"], ["10.0.0.3:1", 0]]);
});

Deno.test("NameCache gets past addresses that refuse connections or are silent", async () => {
  const { dns, connect } = setUp();
  dns.answer = ["::2", "::1", "127.0.0.1"];
  assertEquals([await connect(), await connect()], [["no connection", 1001], ["127.0.0.1:1", 1]]);
});

Deno.test("NameCache runs one lookup per name, and eight at once", async () => {
  const { clock, dns, connect } = setUp();
  dns.delayMs = 100_000;
  for (let i = 0; i < 40; i++) await connect(`node${i % 20}`);
  assertEquals(dns.count, 8);
  await clock.run(400_000);
  assertEquals(dns.count, 20);
});
