/** A node with `--host` that waits for its peers, and how commands find a node. */
import { assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { AdminClient, AdminError } from "../../conf/cli/shared/admin_client.ts";
import { respondWhileStarting } from "../../core/admin/starting.ts";
import { Machine } from "../support/cluster/machine.ts";

const SECRET = "0123456789abcdef";

function lineOf(machine: Machine, all: readonly Machine[]): string {
  const join = all.map(({ peerAddress }) => peerAddress).join();
  return `--host ${machine.peerAddress} --data node.db --secret ${SECRET} --join ${join} --port ${machine.port} ` +
    `--stats-port ${machine.statsPort} --set redis_cluster=false`;
}

for (const workers of Deno.build.os === "linux" ? [1, 2] : [1]) {
  Deno.test(`a waiting node says why on its stats port, and stops cleanly (workers: ${workers})`, async () => {
    await using node = new Machine();
    await using absent = new Machine();
    await node.start(`${lineOf(node, [node, absent])} --workers ${workers}`).says("can't reach");
    const reason = `can't reach ${absent.peerAddress}: connection refused`;
    assertEquals((await node.fetch("/healthz")).status, 200);
    assertEquals(await node.fetch("/readyz"), { status: 503, body: `this node is waiting to join: ${reason}\n` });
    const { code, stdout } = await node.run(`status ${node.statsAddress}`);
    assertStringIncludes(
      stdout,
      `unknown: this node is waiting to join\n- ${reason}\n  A new cluster needs every node`,
    );
    assertEquals(code, 3);
    assertEquals(await node.stop(), 0);
    assertStringIncludes(node.output, "stopped: this node was waiting to join");
  });
}

Deno.test("a waiting node that has a file to load doesn't pass a startup probe", async () => {
  await using node = new Machine();
  await using absent = new Machine();
  Deno.writeTextFileSync(`${node.disk}/node.db`, "");
  await node.start(lineOf(node, [node, absent])).says("can't reach");
  assertEquals((await node.fetch("/healthz")).status, 503);
});

Deno.test("--data finds a node that was configured by variables, whose secrets aren't stored", async () => {
  await using node = new Machine();
  const options = {
    HOST: node.peerAddress,
    JOIN: node.peerAddress,
    DATA: "node.db",
    LISTEN: `${node.host}:${node.port}`,
    STATS_LISTEN: node.statsAddress,
    REDIS_CLUSTER: "false",
    SECRET,
    ADMIN_TOKEN: "t0ken",
  };
  node.env = Object.fromEntries(Object.entries(options).map(([key, value]) => [`DYNOMITE_CONF_${key}`, value]));
  await node.start("-v 5").ready();
  const stored = Deno.readTextFileSync(`${node.disk}/node.db.cluster`);
  assertEquals([stored.includes(SECRET), stored.includes("t0ken")], [false, false]);
  node.env = {};
  assertStringIncludes((await node.run("status --data node.db")).stdout, "set DYNOMITE_ADMIN_TOKEN");
  node.env = { DYNOMITE_ADMIN_TOKEN: "t0ken" };
  assertMatch((await node.run("status --data node.db")).stdout, /^degraded: dc1 has 1 node/);
  Deno.writeTextFileSync(`${node.disk}/password`, "new");
  const rotate = "rotate password password --data node.db";
  assertStringIncludes((await node.run(rotate)).stderr, "expected the cluster's secret in DYNOMITE_CONF_SECRET");
  node.env = { ...node.env, DYNOMITE_CONF_SECRET: SECRET };
  await node.succeed(rotate);
});

// Other systems have only one loopback address.
Deno.test("AdminClient uses the best node of a name", { ignore: Deno.build.os !== "linux" }, async () => {
  const released = Promise.withResolvers<Response>();
  const answer = (name: string, readiness: number) => ({ url, headers }: Request) =>
    new Response(`${name} as ${headers.get("host")}`, { status: url.endsWith("/readyz") ? readiness : 200 });
  const handlers = {
    hung: () => released.promise.then((response) => response.clone()),
    starting: ({ url, method, headers }: Request) =>
      respondWhileStarting({ url, method, headers, callerAddress: "" }, { reason: "why" }, true),
    unready: answer("unready", 503),
    ready: answer("ready", 200),
  };
  const names = [...Object.keys(handlers), "down"];
  const hostOf = (name: string) => `127.0.0.${names.indexOf(name) + 1}`;
  let port = 0;
  const servers = Object.entries(handlers).map(([name, handler]) => {
    const server = Deno.serve({ hostname: hostOf(name), port, onListen() {} }, handler);
    port = server.addr.port;
    return server;
  });
  const clientOf = (...nodes: string[]) =>
    new AdminClient({ kind: "tcp", host: "nodes.invalid", port }, {
      timeoutMs: 2_000,
      lookUp: () => Promise.resolve(nodes.map(hostOf)),
    });
  try {
    const client = clientOf("down", "hung", "starting", "unready", "ready");
    assertEquals(await client.getText("/topology"), `ready as nodes.invalid:${port}`);
    assertEquals(await client.answeringHost(), hostOf("ready"));
    await servers.pop()!.shutdown();
    await assertRejects(() => client.getText("/topology"), AdminError, "connection refused");
    assertEquals(await client.getText("/topology"), `unready as nodes.invalid:${port}`);
    await assertRejects(() => clientOf("down", "starting").getText("/topology"), AdminError, "waiting to join: why");
    const reasons = "127.0.0.5: connection refused; 127.0.0.1: no response within 2000 ms";
    await assertRejects(() => clientOf("down", "hung").getText("/topology"), AdminError, reasons);
  } finally {
    released.resolve(new Response());
    await Promise.all(servers.map((server) => server.shutdown()));
  }
});
