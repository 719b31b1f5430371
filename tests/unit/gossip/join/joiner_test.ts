import { assert, assertEquals } from "@std/assert";
import { BASE_VERSION } from "../../../../core/contracts/cluster_version.ts";
import { CallError, type CallNetwork, type Member } from "../../../../gossip/join/calls.ts";
import { Joiner } from "../../../../gossip/join/joiner.ts";
import { JoinCoordinator } from "../../../../gossip/join/coordinator.ts";
import { emptyNodeFile } from "../../../../conf/options/node_file.ts";
import { sharesToken } from "../../../../core/ring/topology.ts";
import { sleep } from "../../../../core/system/clock.ts";
import { silentLogger as logger } from "../../../../core/system/logger.ts";
import { SeededRandom } from "../../../../core/system/random.ts";
import { SimClock } from "../../../support/sim_clock.ts";

/** Starts the nodes at random times, on a network that delays and loses calls. Returns them in the order of joining. */
async function start(seed: number, lists: Readonly<Record<string, string>>, withServer = "") {
  const [clock, random] = [new SimClock(), new SeededRandom(seed)];
  const members: (Member & { how: string })[] = [];
  let hasDatabase15 = false;
  const ports = new Map<string, Joiner | JoinCoordinator>();
  const pause = (ms: number) => sleep(random.below(ms), clock);
  const call: CallNetwork["call"] = async (address, call) => {
    const answer = await pause(300).then(() => ports.get(address)?.answer(call));
    return await pause(300).then(() => answer && random.below(20) > 0 ? answer : new CallError("no answer"));
  };
  const readState = () => ({ members, downMs: new Map(), activity: undefined, lossOf: () => undefined });
  const cluster = {
    readState,
    readOptions: () => ({ copies: "3" }),
    clusterId: () => "1",
    requiredVersion: () => BASE_VERSION,
    judge: () => undefined,
  };
  const resolve = (host: string) => Promise.resolve(host === "*" ? Object.keys(lists) : [host]);
  Object.entries(lists).forEach(async ([host, list]) => {
    const self = { id: host, address: `${host}:1` };
    const parts = { self, listed: [...list].map((host) => `${host}:1`), call, resolve, clock, logger };
    await pause(10_000);
    const request = { acceptsDatabase15: host !== withServer };
    const joiner = new Joiner(emptyNodeFile, { request, ignoresSearches: false, onMembers() {} }, parts);
    ports.set(self.address, joiner);
    const { place, how, ...arrival } = await joiner.arrive();
    hasDatabase15 ||= arrival.hasDatabase15 === true;
    await pause(3_000);
    members.push({ ...place, host, port: 1, how });
    ports.set(self.address, new JoinCoordinator({ ...parts, ...place, ...cluster, random, hasDatabase15 }));
  });
  while (clock.now() < 120_000 && members.length < Object.keys(lists).length) {
    clock.advance(50);
    for (let i = 0; i < 20; i++) await undefined;
  }
  return members;
}

Deno.test("nodes that start at once found one cluster, and get places of their own", async () => {
  for (let seed = 1; seed <= 100; seed++) {
    const members = await start(seed, { a: "cde", b: "c", c: "cde", d: "edc", e: "cd", f: "cde" });
    assertEquals(members.map(({ how }) => how), ["founded", ...Array(5).fill("admitted")], `seed ${seed}`);
    assert(members.every((a) => members.every((b) => a === b || !sharesToken(a, b))), `seed ${seed}`);
  }
});

Deno.test("the nodes of the list each get a rack, before the others join", async () => {
  for (let seed = 1; seed <= 100; seed++) {
    const members = await start(seed, { a: "cde", b: "cde", c: "cde", d: "cde", e: "cde" });
    assertEquals(members.slice(0, 3).map(({ host }) => host).sort().join(""), "cde", `seed ${seed}`);
  }
});

Deno.test("no cluster is founded while a node of the list hasn't answered", async () => {
  assertEquals(await start(1, { a: "abc", b: "abc" }), []);
});

Deno.test("nodes that join one name with all their addresses found one cluster", async () => {
  for (let seed = 1; seed <= 30; seed++) {
    const members = await start(seed, { a: "*", b: "*", c: "*" });
    assertEquals(members.map(({ how }) => how), ["founded", "admitted", "admitted"], `seed ${seed}`);
  }
});

Deno.test("a node without database 15 can found a cluster, but can't join one that has it", async () => {
  assertEquals((await start(1, { a: "abc", b: "abc", c: "abc" }, "c")).length, 3);
  assertEquals((await start(1, { a: "ab", b: "ab", c: "ab" }, "c")).map(({ host }) => host), ["a", "b"]);
});

/** Why each node has waited, in the first 10 seconds. `cut` is a caller and the node that it can't reach. */
async function reasonsOf(lists: Readonly<Record<string, string>>, cut = ""): Promise<Record<string, string[]>> {
  const clock = new SimClock();
  const [joiners, reasons] = [new Map<string, Joiner>(), {} as Record<string, string[]>];
  for (const [host, list] of Object.entries(lists)) {
    const call: CallNetwork["call"] = (address, call) =>
      Promise.resolve(
        host + address[0] === cut ? new CallError(`can't reach ${address}`) : joiners.get(address)!.answer(call),
      );
    const [self, listed] = [{ id: host, address: `${host}:1` }, [...list].map((host) => `${host}:1`)];
    const onBlocked = ({ reason }: { reason: string }) => void (reasons[host] ??= []).push(reason);
    const options = { request: {}, ignoresSearches: false, onMembers() {}, onBlocked };
    const resolve = (host: string) => Promise.resolve([host]);
    joiners.set(self.address, new Joiner(emptyNodeFile, options, { self, listed, call, resolve, clock, logger }));
  }
  for (const joiner of joiners.values()) void joiner.arrive();
  while (clock.now() < 10_000) {
    clock.advance(50);
    for (let i = 0; i < 20; i++) await undefined;
  }
  return reasons;
}

Deno.test("a waiting node blames the lists only if they differ", async () => {
  const healthy = Object.values(await reasonsOf({ a: "abc", b: "abc", c: "abc" })).flat();
  assertEquals(healthy.filter((reason) => reason.includes("list each other")), []);
  assertEquals((await reasonsOf({ a: "abc", b: "abc", c: "abc" }, "cb")).a!.at(-1), "c:1 reports: can't reach b:1");
  assertEquals(
    (await reasonsOf({ a: "abc", b: "abc", c: "bc" })).a!.at(-1),
    "c:1 has found b:1, c:1, and this node a:1, b:1, c:1; to create a cluster, they must all list each other",
  );
});
