/** The option workers on one machine: several processes that clients and operators see as one node. */
import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { defaultConf, startNode } from "../../mod.ts";
import { Machine } from "../support/cluster/machine.ts";
import { connectToWorker, killWorker, workerPids } from "../support/cluster/workers.ts";
import { freePorts, ownCommand, until } from "../support/program.ts";
import { parseMetrics, valueOf } from "../support/prometheus_text.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { type Arg, RespClient } from "../support/resp_client.ts";

const ignore = Deno.build.os !== "linux";
const keys = Array.from({ length: 200 }, (_, i) => `key${i}`);

async function textOf(client: RespClient, ...args: Arg[]): Promise<string> {
  return (await client.call(...args)).text;
}
async function figureOf(client: RespClient, name: string): Promise<number> {
  return Number(new RegExp(`^${name}:(\\d+)`, "m").exec(await textOf(client, "INFO", "all"))![1]);
}
async function setting(client: RespClient, name: string): Promise<string> {
  return (await client.call("CONFIG", "GET", name)).items![1]!.text;
}
/** Sets each key to its name. */
async function fill(client: RespClient): Promise<void> {
  const replies = await client.pipeline(keys.map((key) => ["SET", key, key]));
  assertEquals(new Set(replies.map(({ text }) => text)), new Set(["OK"]));
}
async function assertFilled(client: RespClient): Promise<void> {
  assertEquals((await client.call("MGET", ...keys)).items?.map(({ text }) => text), keys);
}
function isRunning(pid: number): boolean {
  try {
    return !/\) Z /.test(Deno.readTextFileSync(`/proc/${pid}/stat`));
  } catch {
    return false;
  }
}

Deno.test("two workers are one node", { ignore }, async (t) => {
  await using machine = new Machine();
  const options = { workers: 2, servers: "embedded:node.db", data_store_maxmemory: "100mb", client_connections: 500 };
  // The figures count single writes, which an ordered pipeline would combine.
  await machine.startWith({ ...options, atomic_commands: "false" });
  assertStringIncludes(machine.process.banner, "  workers  2\n");
  using one = await connectToWorker(machine, 1);
  using two = await connectToWorker(machine, 2, 3);
  const metrics = async () => parseMetrics((await machine.fetch("/metrics")).body);

  await t.step("each has a part of the keys, and serves all", async () => {
    await fill(one);
    await assertFilled(two);
    assertEquals(await textOf(two, "DBSIZE"), "200");
    for (const worker of [1, 2]) {
      const { write_requests } = JSON.parse((await machine.fetch(`/info?worker=${worker}`)).body).dyn_o_mite.embedded;
      assert(write_requests > 60 && write_requests < 140, `worker ${worker} got ${write_requests} writes`);
    }
  });

  await t.step("INFO and the stats port add their figures", async () => {
    assertEquals(await figureOf(two, "process_id"), machine.process.pid);
    assertEquals(await figureOf(one, "datastore_keys"), 200);
    assertEquals(await figureOf(one, "maxmemory"), 100 * 2 ** 20);
    assertEquals(await figureOf(one, "maxclients"), 500);
    assertEquals(await figureOf(one, "connected_clients"), 2);
    assertMatch(await textOf(two, "INFO", "all"), /\ndb0:keys=200,[^]*\ncmdstat_set:calls=200,/);
    assertEquals(JSON.parse((await machine.fetch("/info")).body).dyn_o_mite.embedded.write_requests, 200);
    assertEquals(valueOf(await metrics(), "dynomite_client_connections"), 2);
    assertEquals((await machine.fetch("/readyz")).status, 200);
    assertMatch((await machine.fetch("/topology")).body, /"worker": 1\b[^]*"worker": 2\b/);
    assertStringIncludes((await machine.fetch("/ui")).body, "<html");
    assertEquals((await machine.fetch("/nothing")).status, 404);
    assertEquals((await machine.fetch("/info?worker=3")).body, 'worker: expected an integer from 1 to 2, got "3"\n');
  });

  await t.step("CLIENT reaches the clients of both", async () => {
    const ids = [await textOf(one, "CLIENT", "ID"), await textOf(two, "CLIENT", "ID")];
    assert(ids[0] !== ids[1]);
    for (const client of [one, two]) {
      const listed = [...(await textOf(client, "CLIENT", "LIST")).matchAll(/\bid=(\d+)/g)].map(([, id]) => id);
      assertEquals(listed.sort(), ids.toSorted());
    }
    using victim = await connectToWorker(machine, 2);
    const id = await textOf(victim, "CLIENT", "ID");
    await victim.sendAll([["BLPOP", "nothing", 0]]);
    await until("it is unblocked", async () => await textOf(one, "CLIENT", "UNBLOCK", id, "ERROR") === "1");
    assertMatch((await victim.replies(1))[0]!.text, /^UNBLOCKED/);
    assertEquals(await textOf(one, "CLIENT", "KILL", "ID", id), "1");
    await assertRejects(() => victim.call("PING"));
    assertEquals(await textOf(one, "CLIENT", "KILL", "127.0.0.1:1"), "ERR No such client");
    using own = await machine.connect();
    assertEquals(await textOf(own, "CLIENT", "KILL", "ID", await textOf(own, "CLIENT", "ID"), "SKIPME", "no"), "1");
    await assertRejects(() => own.call("PING"));
  });

  await t.step("MONITOR, SLOWLOG and CONFIG SET concern both", async () => {
    using monitor = await connectToWorker(machine, 1);
    assertEquals(await textOf(monitor, "MONITOR"), "OK");
    assertEquals(await textOf(one, "CONFIG", "SET", "slowlog-log-slower-than", 0, "maxmemory", "64mb"), "OK");
    await two.call("SET", "seen", "by all");
    assertMatch((await monitor.replies(1))[0]!.text, /"SET" "seen" "by all"$/);
    const entries = (await one.call("SLOWLOG", "GET", -1)).items!;
    assert(entries.some(({ items }) => items![3]!.items![1]?.text === "seen"));
    assertStringIncludes((await machine.fetch("/slowlog")).body, '"by all"');
    await two.pipeline([["SELECT", 9], ["FLUSHDB"], ["SELECT", 0]]);
    await until(
      "the first worker has the event",
      async () => (await machine.fetch("/events")).body.includes("FLUSHDB"),
    );
    assertEquals(await setting(two, "maxmemory"), String(64 * 2 ** 20));
    assertEquals(await figureOf(two, "maxmemory"), 64 * 2 ** 20);
  });

  await t.step("ACL LOG has the refusals of both, the newest first", async () => {
    using third = await connectToWorker(machine, 1, 3);
    for (const [client, user] of [[one, "ann"], [two, "b\u00f6b"], [one, "cy"]] as const) {
      assertMatch(await textOf(client, "AUTH", user, "guess"), /^WRONGPASS/);
      await client.call("PING");
    }
    const users = async (client: RespClient, ...args: Arg[]) =>
      (await client.call("ACL", "LOG", ...args)).items!.map(({ items }) => items![9]!.text);
    // The client shows the bytes of UTF-8 one by one.
    assertEquals(await users(two), ["cy", "b\xc3\xb6b", "ann"]);
    assertEquals(await users(third, 2), ["cy", "b\xc3\xb6b"]);
    const [entry] = (await third.call("ACL", "LOG")).items!;
    assertEquals([entry!.type, entry!.items![1]!.type, entry!.items![11]!.type], ["%", ":", ","]);
    assertEquals((await two.pipeline([["MULTI"], ["ACL", "LOG"], ["EXEC"]]))[2]!.items![0]!.items!.length, 1);
    assertEquals(await textOf(one, "ACL", "LOG", "x"), "ERR value is not an integer or out of range");
    assertEquals(await textOf(one, "ACL", "LOG", "RESET"), "OK");
    assertEquals(await users(two), []);
  });

  await t.step("what can't reach both is refused", async () => {
    const [, queued, done] = await one.pipeline([["MULTI"], ["CLIENT", "PAUSE", 1], ["EXEC"]]);
    assertEquals(queued!.text, "ERR CLIENT PAUSE: not allowed inside a transaction, because it concerns all workers");
    assertMatch(done!.text, /^EXECABORT/);
  });

  await t.step("messages about cached keys are redirected to a client of the other one", async () => {
    using reader = await connectToWorker(machine, 1, 3);
    using listener = await connectToWorker(machine, 2, 3);
    const id = Number(await textOf(listener, "CLIENT", "ID"));
    assertMatch(await textOf(reader, "CLIENT", "TRACKING", "ON", "REDIRECT", id + 2000), /does not exist/);
    assertEquals(await textOf(reader, "CLIENT", "GETREDIR"), "-1");
    await reader.pipeline([["CLIENT", "TRACKING", "ON", "REDIRECT", id], ["GET", "cached"]]);
    await two.call("SET", "cached", 1);
    const [kind, keys] = (await listener.replies(1))[0]!.items!;
    assertEquals([kind!.text, keys!.items![0]!.text], ["invalidate", "cached"]);
    await two.call("CLIENT", "KILL", "ID", id);
    // A worker that begins to report changes says that any key may have changed. So the message can come first.
    const first = await reader.call("GET", "later");
    await two.call("SET", "later", 1);
    const message = first.type === ">" ? first : (await reader.replies(1))[0]!;
    assertEquals(message.items!.map(({ text }) => text), ["tracking-redir-broken", `${id}`]);
    await two.call("DEL", "cached", "later");
  });

  await t.step("a killed worker comes back with its keys and all changes; other clients stay", async () => {
    assertEquals((await machine.fetch("/set_consistency/read/dc_quorum")).status, 200);
    const writes = async () => valueOf(await metrics(), "dynomite_server_write_requests_total")!;
    const before = await writes();
    await killWorker(machine, 2);
    await assertRejects(() => two.call("PING"));
    await until("worker 1 reaches worker 2", async () => (await one.call("MGET", ...keys)).type === "*");
    await assertFilled(one);
    using again = await connectToWorker(machine, 2);
    assertEquals(await setting(again, "slowlog-log-slower-than"), "0");
    assertEquals(await setting(again, "maxmemory"), String(64 * 2 ** 20));
    assertEquals(await setting(again, "read_consistency"), "dc_quorum");
    assertEquals(await writes(), before);
    assertEquals(valueOf(await metrics(), "dynomite_worker_restarts_total", { worker: "2" }), 1);
    assertStringIncludes(machine.log, "worker 2 ended with SIGKILL; starting it again");
  });

  await t.step("another node can't join the port", async () => {
    await using other = new Machine();
    const { code, stderr } = await other.runWith({ workers: 2, listen: `127.0.0.1:${machine.port}` });
    assertEquals([code, stderr], [
      1,
      `dynomite: failed to start: listen 127.0.0.1:${machine.port}: address already in use\n`,
    ]);
  });

  await t.step("SIGTERM stops all", async () => {
    assertEquals(await machine.stop(), 0);
    assertEquals([1, 2].flatMap((worker) => workerPids(machine, worker)).filter(isRunning), []);
  });
});

Deno.test("the keys are redistributed for another number of workers", { ignore }, async () => {
  await using machine = new Machine();
  const servers = "embedded:node.db";
  const library =
    "#!lua name=lib\nredis.register_function('get', function(keys) return redis.call('GET', keys[1]) end)";
  const expiry = "99999999999999";
  await machine.startWith({ servers });
  {
    using client = await machine.connect();
    await fill(client);
    await client.pipeline([
      ["FUNCTION", "LOAD", library],
      ["SELECT", 3],
      ["RPUSH", "list", "a", "b"],
      ["PEXPIREAT", "list", expiry],
      ["XADD", "stream", "5-1", "field", "value"],
    ]);
  }
  for (const workers of [3, 2, 1]) {
    await machine.stop("SIGKILL");
    if (workers === 1) {
      const server = { kind: "embedded", path: `${machine.disk}/node.db`, name: "embedded" } as const;
      await assertRejects(() => startNode({ ...defaultConf(), server }), Error, "workers have its data");
    }
    // What a kill during an earlier attempt leaves.
    Deno.mkdirSync(`${machine.disk}/node.db-workers/${4 - workers}`, { recursive: true });
    Deno.writeTextFileSync(`${machine.disk}/node.db-workers/${4 - workers}/1.db`, "incomplete");
    await machine.startWith({ servers, workers });
    assertStringIncludes(machine.process.banner, ", 202 keys");
    using client = await machine.connect();
    await assertFilled(client);
    const replies = await client.pipeline([
      ...keys.slice(0, 20).map((key) => ["FCALL", "get", 1, key]),
      ["SELECT", 3],
      ["LINDEX", "list", 1],
      ["PEXPIRETIME", "list"],
      ["XLEN", "stream"],
    ]);
    assertEquals(replies.map(({ text }) => text), [...keys.slice(0, 20), "OK", "b", expiry, "1"]);
  }
  assertEquals([...Deno.readDirSync(`${machine.disk}/node.db-workers`)].map(({ name }) => name), ["lock"]);
});

Deno.test("a daemon with workers has one pid, and each worker a port for cluster clients", { ignore }, async () => {
  await using machine = new Machine();
  const port = freePorts(3);
  const options = {
    listen: `127.0.0.1:${port}`,
    redis_cluster: true,
    redis_cluster_port_offset: 1,
    hash: "redis_slots",
  };
  const { code, stdout } = await machine.runWith({ ...options, workers: 2 }, "-d", "-p", "pid");
  assertEquals(code, 0);
  const pid = Number(Deno.readTextFileSync(`${machine.disk}/pid`));
  try {
    assertStringIncludes(stdout, `cluster  127.0.0.1:${port + 1}-${port + 2},`);
    using client = await RespClient.connect(port);
    await until("both workers have slots", async () => {
      const ranges = (await client.call("CLUSTER", "SLOTS")).items ?? [];
      const described = ranges.map(({ items }) =>
        `${items![0]!.text}-${items![1]!.text} ${items![2]!.items![1]!.text}`
      );
      return described.join() === `0-8191 ${port + 2},8192-16383 ${port + 1}`;
    });
  } finally {
    Deno.kill(pid, "SIGTERM");
    await until("all have ended", () => ![pid, ...workerPids(machine, 1), ...workerPids(machine, 2)].some(isRunning));
  }
});

if (!ignore) {
  testWith(["redis-server"], "each worker has its own Redis server", async () => {
    await using first = await startRedis();
    await using second = await startRedis();
    await using machine = new Machine();
    await machine.startWith({ workers: 2, servers: `[127.0.0.1:${first.port}:1, 127.0.0.1:${second.port}:1]` });
    using client = await machine.connect();
    await until("both servers are connected", async () => await textOf(client, "DBSIZE") === "0");
    await fill(client);
    await assertFilled(client);
    using direct = await RespClient.connect(second.port);
    const count = Number(await textOf(direct, "DBSIZE"));
    assert(count > 60 && count < 140, `the second server has ${count} keys`);
  });
}

Deno.test("startNode() refuses several workers", async () => {
  await assertRejects(() => startNode({ ...defaultConf(), workers: 2 }), Error, "workers: expected 1");
});

Deno.test("workers outlive the signals of their node, and the replacement of the executable", { ignore }, async () => {
  await using machine = new Machine();
  const [executable, ...args] = ownCommand;
  const copy = `${machine.disk}/dynomite`;
  await Deno.copyFile(executable!, copy);
  machine.program = [copy, ...args];
  await machine.startWith({ workers: 2, servers: "embedded:node.db" });
  using client = await connectToWorker(machine, 1);
  await fill(client);
  for (const signal of ["SIGUSR2", "SIGTTIN", "SIGTTOU"] as const) Deno.kill(workerPids(machine, 1)[0]!, signal);
  await Deno.remove(copy);
  await Deno.writeTextFile(copy, "another version");
  await killWorker(machine, 2);
  await assertFilled(client);
});
