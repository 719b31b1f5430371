/** dns_provider with Deno's resolver and a real name server. */
import { assertEquals, assertRejects } from "@std/assert";
import { DnsProvider, type DnsSettings } from "../../gossip/seeds/dns_provider.ts";
import { ownAddresses } from "../../gossip/seeds/own_address.ts";
import { denoResolver } from "../../gossip/seeds/dns_provider.ts";
import { testSeedsProvider } from "../conformance/seeds_provider.ts";
import { DnsServer } from "../support/dns_server.ts";
import { node, parseSeed, recordsOf } from "../support/seed_records.ts";

const NAME = "_dynomite.example.test";
const [one, two, three] = [
  "10.0.0.1:8101:rack1:dc1:0",
  "10.0.0.2:8101:rack2:dc1:0",
  "10.0.0.3:8101:rack3:dc1:0",
] as const;

function providerFor(server: DnsServer, type: DnsSettings["type"], name = NAME): DnsProvider {
  const self = node("10.0.0.1:8101:rack1:dc1:0");
  const { address } = server;
  const isOwn = ownAddresses(self, [], () => []);
  return new DnsProvider({ name, type, nameServer: address }, denoResolver(address), parseSeed, {
    self,
    isOwn,
    hasGossip: false,
  });
}
const getSeeds = async (provider: DnsProvider) => recordsOf(await provider.getSeeds(new AbortController().signal));

/** Splits the text into character-strings of at most 255 bytes. */
function strings(text: string): string[] {
  return text.match(/.{1,255}/gs) ?? [""];
}

testSeedsProvider("DnsProvider", () => {
  const server = new DnsServer();
  return Promise.resolve({
    provider: providerFor(server, "TXT"),
    put(text: string) {
      server.zones.set(NAME, { TXT: [strings(text)] });
      return Promise.resolve();
    },
    hang: () => void (server.mode = "silent"),
    remove() {
      server.zones.clear();
      return Promise.resolve();
    },
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  });
});

Deno.test("DnsProvider reads all TXT records and all their strings", async () => {
  await using server = new DnsServer();
  server.zones.set(NAME, { TXT: [[one], [two.slice(0, 9), two.slice(9)], [three, "10.0.0.4:8101:rack4:dc1:0"]] });
  assertEquals(await getSeeds(providerFor(server, "TXT")), [one, two, three, "10.0.0.4:8101:rack4:dc1:0"]);
  assertEquals(server.tcpQueries, 0);
});

Deno.test("DnsProvider retries a truncated answer over TCP", async () => {
  await using server = new DnsServer();
  const many = Array.from({ length: 60 }, (_, i) => `10.0.0.${i}:8101:rack${i}:dc1:${i}`);
  server.zones.set(NAME, { TXT: many.map((record) => [record]) });
  assertEquals(await getSeeds(providerFor(server, "TXT")), many);
  assertEquals(server.tcpQueries, 1);
});

Deno.test("DnsProvider makes each A and AAAA record a rack of its own", async () => {
  await using server = new DnsServer();
  server.zones.set(NAME, { A: ["10.0.0.1", "10.0.0.2", "10.0.0.3"], AAAA: ["fd00::2"] });
  assertEquals((await getSeeds(providerFor(server, "A"))).toSorted(), [
    "10.0.0.2:8101:10.0.0.2:dc1:0",
    "10.0.0.3:8101:10.0.0.3:dc1:0",
  ]);
  assertEquals(await getSeeds(providerFor(server, "AAAA")), ["[fd00::2]:8101:fd00--2:dc1:0"]);
});

Deno.test("DnsProvider names what is missing: the name, the record type or a working server", async () => {
  await using server = new DnsServer();
  server.zones.set(NAME, { A: ["10.0.0.1"] });
  await assertRejects(() => getSeeds(providerFor(server, "TXT", "other.test")), Error, "other.test has no TXT record");
  await assertRejects(() => getSeeds(providerFor(server, "TXT")), Error, `${NAME} has no TXT record`);
  await assertRejects(() => getSeeds(providerFor(server, "AAAA")), Error, `${NAME} has no AAAA record`);
  server.mode = "fails";
  await assertRejects(() => getSeeds(providerFor(server, "A")), Error, NAME);
});
