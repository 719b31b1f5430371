/** What clients see of a node whose Redis server works, is slow, frozen, killed, needs a password, or isn't Redis. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { freePort, Program, until } from "../support/program.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { RecordingLogger } from "../support/recording_logger.ts";
import { RespClient } from "../support/resp_client.ts";
import { startStubEngine } from "../support/stub_engine.ts";
import { startEngineNode, type TestNode } from "../support/test_node.ts";

const redis = ["redis-server"];

/** Number of connections to a Redis server, without the one of this function. */
async function connectionsTo(port: number): Promise<number> {
  using client = await RespClient.connect(port);
  const { text } = await client.call("CLIENT", "LIST");
  return text.trim().split("\n").length - 1;
}

/**
 * The node's own requests time out too, so the client may see fewer timeouts than the limit. It sees one more if the
 * reply to a probe has arrived during the first.
 */
async function timeOutUntilEjected(
  node: TestNode,
  client: RespClient,
  { timeoutMs, serverFailureLimit }: { timeoutMs: number; serverFailureLimit: number },
): Promise<void> {
  for (let timeouts = 0;; timeouts++) {
    const { text } = await client.call("GET", "k");
    if (text.includes("ejected")) break;
    assertMatch(text, new RegExp(`^ERR Storage: Datastore did not answer within ${timeoutMs} ms`));
    assert(timeouts <= serverFailureLimit, "the server was ejected too late");
  }
  assert(node.engineStats().server_timedout_requests >= serverFailureLimit, "the server was ejected too early");
}

testWith(
  redis,
  "a node opens datastore_connections connections for each RESP version, and one for messages",
  async () => {
    await using server = await startRedis();
    await using node = await startEngineNode(server, { datastoreConnections: 3 });
    assertEquals(await connectionsTo(server.port), 7);
    using client = await RespClient.connect(node.port);
    assertEquals((await client.call("SET", "k", "v")).text, "OK");
    using direct = await RespClient.connect(server.port);
    assertEquals((await direct.call("GET", "k")).text, "v");
  },
);

testWith(redis, "a node connects to Redis over a unix socket, and again after its restart", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_socket_" });
  const socketPath = `${folder}/redis.sock`;
  try {
    const first = await startRedis({ socketPath });
    await using node = await startEngineNode({ socketPath }, { autoEjectHosts: false });
    using client = await RespClient.connect(node.port);
    assertEquals((await client.call("SET", "k", "v")).text, "OK");
    assertEquals((await client.call("GET", "k")).text, "v");
    await first.stop("SIGKILL");
    assertMatch((await client.call("GET", "k")).text, /^(ERR|LOADING) Storage: /);
    await using _second = await startRedis({ socketPath });
    await until("the node serves again", async () => (await client.call("SET", "k", "w")).text === "OK");
    assertEquals((await client.call("GET", "k")).text, "w");
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

testWith(redis, "many clients with pipelines share few connections, and each gets its own replies", async () => {
  await using server = await startRedis();
  await using node = await startEngineNode(server, { datastoreConnections: 2 });
  const clients = await Promise.all(Array.from({ length: 12 }, (_, i) => RespClient.connect(node.port, i % 2 ? 3 : 2)));
  await Promise.all(clients.map(async (client, i) => {
    for (let round = 0; round < 5; round++) {
      const keys = Array.from({ length: 200 }, (_, k) => `${i}:${round}:${k}`);
      const sets = await client.pipeline(keys.map((key) => ["SET", key, `value of ${key}`]));
      assert(sets.every(({ text }) => text === "OK"));
      const values = await client.pipeline(keys.map((key) => ["GET", key]));
      assertEquals(values.map(({ text }) => text), keys.map((key) => `value of ${key}`));
    }
  }));
  for (const client of clients) client.close();
});

testWith(redis, "preconnect: false keeps no connection before the first request", async () => {
  await using server = await startRedis();
  await using node = await startEngineNode(server, { preconnect: false });
  await until("the node has looked for a cluster map", async () => await connectionsTo(server.port) === 0);
  using client = await RespClient.connect(node.port);
  assertEquals((await client.call("PING")).text, "PONG");
  assertEquals(await connectionsTo(server.port), 0, "the node itself replies to PING");
  assertEquals((await client.call("SET", "k", "v")).text, "OK");
  await until("there is a connection for messages too", async () => await connectionsTo(server.port) === 2);
});

testWith(redis, "datastore_password and datastore_database apply to every new connection", async () => {
  await using server = await startRedis({ password: "pässword with spaces" });
  const settings = { datastorePassword: "pässword with spaces", datastoreDatabase: 3, autoEjectHosts: false };
  await using node = await startEngineNode(server, settings);
  using client = await RespClient.connect(node.port);
  using client3 = await RespClient.connect(node.port, 3);
  using direct = await RespClient.connect(server.port);
  await direct.call("AUTH", "pässword with spaces");
  assertEquals([(await client.call("SET", "a", "1")).text, (await client3.call("SET", "b", "2")).text], ["OK", "OK"]);
  assertEquals((await direct.call("EXISTS", "a", "b")).text, "0");
  await direct.call("SELECT", "3");
  assertEquals((await direct.call("EXISTS", "a", "b")).text, "2");
  await direct.call("CLIENT", "KILL", "SKIPME", "yes", "TYPE", "normal");
  await until("the node serves again", async () => (await client.call("GET", "a")).text === "1");
  await until("RESP3 clients too", async () => (await client3.call("GET", "b")).text === "2");
});

testWith(
  redis,
  "the log and clients show a wrong datastore_password, until the server accepts it",
  async () => {
    await using server = await startRedis({ password: "right" });
    const logger = new RecordingLogger();
    await using node = await startEngineNode(
      server,
      { datastorePassword: "wrong", autoEjectHosts: false, serverRetryTimeoutMs: 100 },
      { logger },
    );
    using client = await RespClient.connect(node.port);
    assertMatch((await client.call("GET", "k")).text, /^LOADING Storage: Datastore /);
    assert(logger.lines.some((line) => line.includes("handshake refused: -WRONGPASS")), logger.lines.join("\n"));
    using direct = await RespClient.connect(server.port);
    await direct.call("AUTH", "right");
    await direct.call("CONFIG", "SET", "requirepass", "wrong");
    await until("the node serves", async () => (await client.call("SET", "k", "v")).text === "OK");
  },
);

Deno.test("a request that times out doesn't affect the requests after it", async () => {
  let free = () => {};
  const held = new Promise<void>((resolve) => free = resolve);
  await using engine = startStubEngine(async (command) => {
    if (command.startsWith("HELLO")) return "-ERR unknown command 'HELLO'\r\n";
    if (command === "GET slow") await held;
    const word = command.split(" ")[1] ?? "";
    return `$${word.length}\r\n${word}\r\n`;
  });
  await using node = await startEngineNode(engine, { timeoutMs: 300, autoEjectHosts: false });
  using client = await RespClient.connect(node.port);
  using other = await RespClient.connect(node.port);
  assertEquals((await client.call("GET", "a")).text, "a");
  const slow = await client.call("GET", "slow");
  assertEquals(slow.text, `ERR Storage: Datastore did not answer within 300 ms (127.0.0.1:${engine.port})`);
  // On the same connection the late reply arrives first and must be dropped.
  const next = other.pipeline([["GET", "b"], ["GET", "c"]]);
  await until("the server has them", () => engine.commands.includes("GET c"));
  free();
  assertEquals((await next).map(({ text }) => text), ["b", "c"]);
  assertEquals((await client.call("GET", "d")).text, "d");
  const { server_timedout_requests, server_eof, server_err } = node.engineStats();
  assertEquals([server_timedout_requests, server_eof, server_err], [1, 0, 0]);
});

testWith(
  redis,
  "after a pause longer than the timeout, every client gets its own replies again",
  async () => {
    await using server = await startRedis({ args: ["--enable-debug-command", "yes"] });
    await using node = await startEngineNode(server, { timeoutMs: 300 });
    const clients = await Promise.all(Array.from({ length: 4 }, () => RespClient.connect(node.port)));
    using direct = await RespClient.connect(server.port);
    await clients[0]!.pipeline(clients.map((_, i) => ["SET", `k${i}`, `${i}`]));
    const sleeping = direct.call("DEBUG", "SLEEP", "0.8");
    let late = 0;
    const read = async (client: RespClient, i: number) => {
      const { type, text } = await client.call("GET", `k${i}`);
      if (type === "$") assertEquals(text, `${i}`);
      else {assertMatch(
          text,
          /^(ERR Storage: Datastore did not answer within 300 ms|LOADING Storage: Datastore ejected after 3 consecutive)/,
        );}
      late += type === "-" ? 1 : 0;
    };
    let awake = false;
    const slept = sleeping.then(() => awake = true);
    while (!awake) await Promise.all(clients.map(read));
    await slept;
    assert(late > 0, "no request timed out");
    await until("the node serves again", async () => {
      late = 0;
      await Promise.all(clients.map(read));
      return late === 0;
    });
    for (let round = 0; round < 50; round++) await Promise.all(clients.map(read));
    assertEquals(late, 0);
    for (const client of clients) client.close();
  },
);

testWith(
  redis,
  "clients get clear errors while Redis is killed under load, and the node recovers by itself",
  async () => {
    const port = freePort();
    const first = await startRedis({ port });
    await using node = await startEngineNode(first, { serverRetryTimeoutMs: 200 });
    let stop = false;
    let served = 0;
    const errors = new Set<string>();
    const load = async (id: number) => {
      using client = await RespClient.connect(node.port, id % 2 ? 3 : 2);
      for (let round = 0; !stop; round++) {
        const value = `${id}:${round}`;
        const [set, get] = await client.pipeline([["SET", `load${id}`, value], ["GET", `load${id}`]]);
        if (set!.type === "-") errors.add(set!.text);
        if (get!.type === "-") errors.add(get!.text);
        // Every reply is right, before and after the failure.
        if (set!.type === "+" && get!.type === "$") {
          assertEquals(get!.text, value);
          served++;
        }
        if (set!.type === "-") await new Promise((resolve) => setTimeout(resolve, 1));
      }
    };
    const loads = Array.from({ length: 6 }, (_, id) => load(id));
    await until("it serves", () => served > 200);
    // Frozen first, so that requests are in flight when it is killed.
    first.kill("SIGSTOP");
    let answered = -1;
    await until("requests are in flight and no reply arrives", () => {
      const { stats } = node.running.node.parts.dataStore;
      const before = answered;
      answered = stats.read_responses + stats.write_responses;
      return answered === before && node.running.node.parts.dataStore.queues().out_queue > 0;
    });
    await first.stop("SIGKILL");
    await until("clients get errors", () => errors.size > 0);
    await using _second = await startRedis({ port });
    const before = served;
    await until("it serves again", () => served > before + 200);
    stop = true;
    await Promise.all(loads);
    const lost = /^ERR Storage: Datastore (closed the connection|did not answer)/;
    for (const text of errors) {
      // Only a request that did not run can be sent again.
      if (!lost.test(text)) assertMatch(text, /^LOADING Storage: Datastore (is not connected|refused|ejected)/);
    }
    const { server_eof, server_err, server_dropped_requests } = node.engineStats();
    assert(server_eof + server_err > 0);
    assert(server_dropped_requests > 0);
    assertEquals(node.running.node.metrics.stats.client_err, 0);
  },
);

testWith(
  redis,
  "a frozen server causes timeouts, then is ejected and requests fail at once, until it resumes",
  async () => {
    await using server = await startRedis();
    const settings = { timeoutMs: 300, serverFailureLimit: 3, serverRetryTimeoutMs: 30_000 };
    await using node = await startEngineNode(server, settings);
    using client = await RespClient.connect(node.port);
    await client.call("SET", "k", "v");
    server.kill("SIGSTOP");
    await timeOutUntilEjected(node, client, settings);
    const timeouts = node.engineStats().server_timedout_requests;
    for (let i = 0; i < 20; i++) {
      assertMatch(
        (await client.call("GET", "k")).text,
        /^LOADING Storage: Datastore ejected after 3 consecutive failures/,
      );
    }
    assertEquals(node.engineStats().server_timedout_requests, timeouts, "requests waited for the timeout");
    assertEquals(node.engineStats().server_ejects, 1);
    server.kill("SIGCONT");
    // Long before server_retry_timeout: the late replies end the ejection.
    await until("the node serves again", async () => (await client.call("GET", "k")).text === "v");
  },
);

for (const autoEjectHosts of [true, false]) {
  const name = autoEjectHosts
    ? "an ejected server gets only probes, until it replies"
    : "without auto_eject_hosts a silent server gets all requests";
  Deno.test(name, async () => {
    const resumed = Promise.withResolvers<void>();
    let isSilent = false;
    await using engine = startStubEngine(async (command) => {
      if (command.startsWith("HELLO")) return "-ERR unknown command 'HELLO'\r\n";
      if (isSilent) await resumed.promise;
      return command === "PING" ? "+PONG\r\n" : "+fine\r\n";
    });
    const settings = { timeoutMs: 100, serverFailureLimit: 2, serverRetryTimeoutMs: 200, autoEjectHosts };
    await using node = await startEngineNode(engine, settings);
    using client = await RespClient.connect(node.port);
    const get = async () => (await client.call("GET", "k")).text;
    await until("the node serves", async () => await get() === "fine");
    isSilent = true;
    if (autoEjectHosts) {
      await timeOutUntilEjected(node, client, settings);
      const sent = engine.commands.length;
      const probe = ["GET dynomite:alive?", "SETRANGE dynomite:alive? 0 "];
      await until("it was probed", async () => {
        assertMatch(await get(), /ejected after 2 consecutive failures/);
        return engine.commands.length >= sent + probe.length;
      });
      assertEquals(new Set(engine.commands.slice(sent)), new Set(probe));
    } else {
      for (let i = 0; i < 5; i++) assertMatch(await get(), /did not answer/);
      assertEquals(node.engineStats().server_ejects, 0);
    }
    resumed.resolve();
    await until("it serves again", async () => await get() === "fine");
  });
}

Deno.test("a malformed reply fails the requests on its connection, but closes no client", async () => {
  let isValid = false;
  await using engine = startStubEngine((command) => {
    if (command.startsWith("HELLO")) return "-ERR unknown command 'HELLO'\r\n";
    return isValid || !command.startsWith("GET") ? "+fine\r\n" : "HTTP/1.1 400 Bad Request\r\n\r\n";
  });
  const logger = new RecordingLogger();
  await using node = await startEngineNode(engine, { autoEjectHosts: false, serverRetryTimeoutMs: 50 }, { logger });
  using client = await RespClient.connect(node.port);
  const replies = await client.pipeline([["GET", "a"], ["GET", "b"], ["PING"]]);
  for (const { text } of replies.slice(0, 2)) assertMatch(text, /^ERR Storage: Datastore closed the connection/);
  assertEquals(replies[2]!.text, "PONG");
  assert(logger.lines.some((line) => line.includes("malformed reply")), logger.lines.join("\n"));
  isValid = true;
  await until("it serves again", async () => (await client.call("GET", "a")).text === "fine");
});

testWith(
  redis,
  "requests fail at once with the server's address while it is unreachable, and work when it starts",
  async () => {
    const port = freePort();
    await using node = await startEngineNode({ port }, { serverRetryTimeoutMs: 100 });
    using client = await RespClient.connect(node.port);
    assertMatch(
      (await client.call("GET", "k")).text,
      new RegExp(`^LOADING Storage: Datastore .*\\(127\\.0\\.0\\.1:${port}\\)$`),
    );
    assertMatch((await client.call("PING")).text, /^LOADING Storage: Datastore refused connection \(127\.0\.0\.1:/);
    assertEquals((await client.call("ECHO", "e")).text, "e");
    await using _server = await startRedis({ port });
    await until("the node serves", async () => (await client.call("SET", "k", "v")).text === "OK");
  },
);

testWith(
  redis,
  "client_connections rejects further clients with Redis' error, and CONFIG SET maxclients changes it",
  async () => {
    await using server = await startRedis();
    await using node = await startEngineNode(server, { clientConnections: 2 });
    using first = await RespClient.connect(node.port);
    const second = await RespClient.connect(node.port);
    assertEquals([(await first.call("PING")).text, (await second.call("PING")).text], ["PONG", "PONG"]);
    {
      using third = await RespClient.connect(node.port);
      assertEquals((await third.replies(1))[0]!.text, "ERR max number of clients reached");
    }
    assertEquals((await first.call("CONFIG", "SET", "maxclients", "3")).text, "OK");
    using third = await RespClient.connect(node.port);
    assertEquals((await third.call("PING")).text, "PONG");
    assertEquals(node.running.node.metrics.stats.client_rejected, 1);
    second.close();
    await until("its connection is closed", () => node.running.node.metrics.stats.client_connections === 2);
    using fourth = await RespClient.connect(node.port);
    assertEquals((await fourth.call("PING")).text, "PONG");
  },
);

Deno.test("on SIGTERM a node sends the replies in flight, closes all connections and exits with 0", async () => {
  let free = () => {};
  const held = new Promise<void>((resolve) => free = resolve);
  await using engine = startStubEngine(async (command) => {
    if (command.startsWith("HELLO")) return "-ERR unknown command 'HELLO'\r\n";
    if (command.startsWith("GET k")) await held;
    return `+${command}\r\n`;
  });
  const folder = await Deno.makeTempDir({ prefix: "dynomite_drain_" });
  const port = freePort();
  try {
    await Deno.writeTextFile(
      `${folder}/node.yml`,
      `dyn_o_mite:\n  listen: 127.0.0.1:${port}\n  dyn_listen: 127.0.0.1:${freePort()}\n` +
        `  stats_listen: 127.0.0.1:${freePort()}\n  servers: ["127.0.0.1:${engine.port}:1"]\n`,
    );
    await using program = await Program.start(["-c", "node.yml"], folder);
    using client = await RespClient.connect(port);
    using idle = await RespClient.connect(port);
    // A new client gets one reply before the node accepts a long pipeline.
    assertEquals((await client.call("GET", "first")).text, "GET first");
    const replies = client.pipeline(Array.from({ length: 20 }, (_, i) => ["GET", `k${i}`]));
    const requests = () => engine.commands.filter((text) => text.startsWith("GET k")).length;
    await until("the server has all requests", () => requests() === 20);
    program.kill("SIGTERM");
    const refused = async () => {
      try {
        (await Deno.connect({ hostname: "127.0.0.1", port })).close();
        return false;
      } catch {
        return true;
      }
    };
    await until("no new client is accepted", refused);
    free();
    assertEquals((await replies).map(({ text }) => text), Array.from({ length: 20 }, (_, i) => `GET k${i}`));
    assertEquals(await client.replies(1).catch((error) => error.message), "the connection ended after 0 of 1 replies");
    assertEquals(await idle.replies(1).catch((error) => error.message), "the connection ended after 0 of 1 replies");
    assertEquals((await program.ended()).code, 0);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

testWith(redis, "a node refuses a Redis server in cluster mode at its start, unless that has all keys", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_cluster_" });
  try {
    await using server = await startRedis({ folder, args: ["--cluster-enabled", "yes"] });
    const problem = await assertRejects(() => startEngineNode(server), Error);
    assertMatch(problem.message, /^servers \S+: the server is in cluster mode, and has only a part of the keys/);
    using direct = await RespClient.connect(server.port);
    await direct.call("CLUSTER", "ADDSLOTSRANGE", "0", "16383");
    await using node = await startEngineNode(server);
    using client = await RespClient.connect(node.port);
    await until("the server serves", async () => (await client.call("SET", "k", "v")).text === "OK");
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("clients aren't sent to another server by one that joins a Redis cluster later", async () => {
  let hasMoved = false;
  await using engine = startStubEngine((command) => {
    if (command.startsWith("HELLO")) return "-ERR unknown command 'HELLO'\r\n";
    return hasMoved ? "-MOVED 12182 127.0.0.1:7001\r\n" : "+fine\r\n";
  });
  await using node = await startEngineNode(engine);
  using client = await RespClient.connect(node.port);
  assertEquals((await client.call("GET", "k")).text, "fine");
  hasMoved = true;
  assertMatch((await client.call("GET", "k")).text, /^ERR Storage: Datastore refused: the server is in cluster mode/);
});
