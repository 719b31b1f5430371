/** `status` names the keys that need a home, and no others. */
import { assertEquals, assertMatch } from "@std/assert";
import { FORGET_MS } from "../../../core/node/homes/contention.ts";
import { LineClient } from "../../support/line_client.ts";
import type { Machine } from "../operator/machine.ts";
import { paste } from "./operator.ts";
import { callAll, type Regions, testInRegions } from "./regions.ts";

type Commands = (string | readonly string[])[];
/** The commands of a round in a datacenter. */
type Workload = (datacenter: string, round: number) => Commands;
type Send = (machine: Machine, commands: Commands) => Promise<unknown>;

/** `us` runs each round twice. Returns the commands that `status` then advises, which are the same in all datacenters. */
async function adviceAfter(world: Regions, workloads: readonly Workload[], send: Send): Promise<string[]> {
  for (let round = 0; round < 6; round++) {
    await Promise.all(["eu", "us"].map(async (name) => {
      const machine = world.in(name)[round % world.in(name).length]!;
      const commands = workloads.flatMap((workload) => workload(name, round));
      await send(machine, name === "us" ? [...commands, ...commands] : commands);
    }));
    await world.sleep(300);
  }
  await world.sleep(6000);
  const [first, last] = [await adviceOf(world.machines[0]!), await adviceOf(world.machines.at(-1)!)];
  assertEquals(first, last);
  return first;
}
async function adviceOf(machine: Machine): Promise<string[]> {
  return (await machine.status()).flatMap(({ remedy }) => remedy?.match(/dynomite home .*/) ?? []).sort();
}

const token = (datacenter: string, round: number) => `${datacenter}9f86d081884c7d6${round}`;
const script = (text: string, key: string, ...args: string[]) => ["EVAL", text, "1", key, ...args];
const harmless: Workload[] = [
  (dc, i) => [`SET sess:${dc}${i} ${token(dc, i)} NX EX 60`, `SET sess:shared {"by":"${dc}"} EX 60`],
  (dc, i) => [`SET sess:moved${i} ${token(dc, i)}${dc === "eu" ? " NX" : ""}`, `HSET user:1 seen ${i}`],
  (_, i) => ["INCR hits", `SET rate:${i} 0 NX EX 60`, `SET tries:${i} 1 NX`, `INCR tries:${i}`],
  (dc, i) => [`SET cache:${i} same NX`, `SET page:${i} <p>${dc}</p> NX`, `DEL cache:${i - 1}`],
  (dc, i) => ["MULTI", `LPUSH recent ${dc}${i}`, "LTRIM recent 0 2", "LRANGE recent 0 -1", "EXEC"],
  (dc, i) => [`LREM seen 0 ${i - 1}`, `LPUSH seen ${i}`, `ZADD window ${i} ${dc}`, `ZREMRANGEBYSCORE window 0 ${i}`],
  (dc, i) => [script("return redis.call('SET', KEYS[1], ARGV[1], 'PX', 9000)", "gcra:1", `${dc.length}${i}.5`)],
  (dc, i) => [`RPUSH queue:${dc} ${i}`, `LPOP queue:${dc}`, `XADD log:${dc} * a b`, `SET lock:${dc} ${i + 1} NX`],
  (dc, i) => [`RPUSH inbox ${dc}${i}`, ...dc === "eu" ? ["LPOP inbox"] : []],
];
const contested: Readonly<Record<string, Workload>> = {
  "lock:order:": (dc, i) => [`SET lock:order:${i} ${dc} NX PX 30000`, `DEL lock:order:${i}`],
  "queue:": (dc, i) => [`RPUSH queue:mail ${dc}${i}`, "BLPOP queue:mail 1"],
  events: () => ["XADD events * a b"],
  "bull:mail:": (dc, i) => [
    `LPUSH bull:mail:wait ${dc}${i}`,
    script("return redis.call('RPOPLPUSH', KEYS[1], 'bull:mail:active')", "bull:mail:wait"),
  ],
  "redlock:": (dc, i) => [
    script(
      "if redis.call('EXISTS', KEYS[1]) == 0 then redis.call('SET', KEYS[1], ARGV[1], 'PX', 9000) end",
      "redlock:a",
      token(dc, i),
    ),
    "DEL redlock:a",
  ],
  batch: (
    dc,
    i,
  ) => [`RPUSH batch ${dc}${i}`, ...dc === "us" ? ["MULTI", "LRANGE batch 0 -1", "DEL batch", "EXEC"] : []],
};

for (const [store, nodes] of [["file", { eu: 2, us: 2 }], ["redis", { eu: 1, us: 1 }]] as const) {
  testInRegions(
    `only locks, queues and streams of two datacenters need a home (${store})`,
    { store, nodes, flags: { copies: "1" } },
    async (world) => {
      const send: Send = (machine, commands) => callAll(machine, ...commands);
      assertEquals(await adviceAfter(world, harmless, send), []);
      // `status` shows only the busiest at a time.
      const followed: string[] = [];
      let advice = await adviceAfter(world, Object.values(contested), send);
      for (; advice.length > 0; advice = await adviceOf(world.machines[0]!)) {
        assertMatch(await paste(world.machines[0]!, advice[0]!), /^\w+ is now the home/);
        // A stream refuses most entries of one datacenter, so either can be the busier one.
        followed.push(advice[0]!.replace("events eu", "events us"));
      }
      assertEquals(followed.sort(), Object.keys(contested).map((prefix) => `dynomite home ${prefix} us`).sort());
    },
  );
}

testInRegions("prefixes that share requests are advised one home", {
  nodes: { eu: 1, us: 1 },
  flags: { copies: "1" },
}, async (world) => {
  await world.mustHome(world.machines[0]!, "prefix bodies:", "eu");
  const workloads: Workload[] = [
    (dc, i) => [`RPUSH jobs:mail ${dc}${i}`, "MULTI", "LPOP jobs:mail", `SET lock:mail ${dc}${i} NX`, "EXEC"],
    (dc, i) => [`SET lock:${i}:x ${dc} NX`, "DEL lock:mail"],
    (dc, i) => dc === "eu" ? ["MULTI", "SET bodies:1 x", "RPUSH jobs:mail x", "LPOP jobs:mail", "EXEC"] : [`GET ${i}`],
  ];
  const advice = await adviceAfter(world, workloads, (machine, commands) => callAll(machine, ...commands));
  assertEquals(advice, ["dynomite home jobs: eu", "dynomite home lock: eu"]);
});

testInRegions("Memcached's add and cas need a home, until they stop", {
  nodes: { eu: 1, us: 1 },
  flags: { copies: "1", data_store: "memcached" },
}, async (world) => {
  const send: Send = async (machine, commands) => {
    const connection = await world.network.connect({ kind: "tcp", host: machine.host, port: machine.clientPort }, 1000);
    const client = new LineClient(connection);
    const ask = async (request: string) => {
      await client.send(`${request}\r\n`);
      while (client.lines.length === 0) await world.sleep(1);
      return client.lines.shift()!.trim();
    };
    for (const command of commands) {
      const [name, key, value = ""] = (command as string).split(" ");
      const unique = name === "cas" ? ` ${(await ask(`mg ${key} c`)).slice("HD c".length)}` : "";
      const store = name === "ms" ? `${value.length} ME` : `0 60 ${value.length}${unique}`;
      const hasData = name !== "incr" && name !== "delete";
      assertMatch(await ask(hasData ? `${name} ${key} ${store}\r\n${value}` : command as string), /^(?!.*ERROR)/);
    }
    connection.close();
  };
  const caches: Workload = (dc, i) => [
    ...[`add cache:${i} same`, `add page:${i} <p>${dc}</p>`, `set sess:1 ${dc}`, `add sess:${dc}${i} x`],
    ...[`add rate:${i} 1`, `incr rate:${i} 1`],
  ];
  assertEquals(await adviceAfter(world, [caches], send), []);
  const locks: Workload = (dc, i) => [
    ...[`add lock:${i} 1`, `delete lock:${i}`, `ms meta:${i} ${dc}`, `delete meta:${i}`],
    ...[`set stock 9`, `cas stock ${i}`],
  ];
  const advice = ["lock:", "meta:", "stock"].map((prefix) => `dynomite home ${prefix} us`);
  assertEquals(await adviceAfter(world, [locks], send), advice);
  const { level, text } = (await world.machines[0]!.status()).find(({ text }) => text.includes("lock:"))!;
  const danger = 'the keys that begin with "lock:" are taken as locks in eu and us, so a lock can have two holders';
  assertEquals([level, text], ["healthy", danger]);
  assertMatch(await paste(world.machines[0]!, "dynomite home --db 0 us"), /^error: db: Memcached has no databases/);
  await world.sleep(FORGET_MS);
  assertEquals(await adviceOf(world.machines[0]!), []);
});
