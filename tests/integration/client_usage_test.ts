/** What each client uses, its limit, and the log of administrative commands. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import type { ClientUsageJson } from "../../core/stats/client_usage.ts";
import { formatMessage, type LogFields, silentLogger } from "../../mod.ts";
import { until } from "../support/program.ts";
import { parseMetrics } from "../support/prometheus_text.ts";
import { RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode } from "../support/test_node.ts";

Deno.test("CLIENT LIST, /clients and /metrics show what each client uses, also after it has gone", async () => {
  await using node = await startEmbeddedNode({ slowlogSlowerThanUs: 0, adminToken: "secret" });
  const get = async (path: string, token = "secret") =>
    await (await fetch(`${node.statsUrl}${path}`, { headers: { authorization: `Bearer ${token}` } })).text();
  for (let i = 0; i < 2; i++) {
    using client = await RespClient.connect(node.port);
    await client.pipeline([["CLIENT", "SETNAME", 'sh"op'], ["SET", "k", "v"], ["LPOP", "k"]]);
    const { text } = await client.call("CLIENT", "INFO");
    assertMatch(text, / tot-net-in=\d{3} tot-net-out=\d\d tot-cmds=4 tot-errors=1 tot-slow=3\n/);
  }
  using other = await RespClient.connect(node.port);
  await other.call("PING");
  await until("the first two are closed", () => node.running.node.clients.list().length === 1);
  const clients: ClientUsageJson[] = JSON.parse(await get("/clients"));
  assertEquals(clients.map(({ client, connections, requests, errors }) => [client, connections, requests, errors]), [
    ['sh"op', 0, 8, 2],
    ["127.0.0.1", 1, 1, 0],
  ]);
  assertEquals([clients[1]!.received_bytes, clients[1]!.sent_bytes], [14, 7]);
  const name = "dynomite_client_usage_requests_total";
  assertEquals(parseMetrics(await get("/metrics")).get(name)!.samples.map(({ value }) => value), [8, 1]);
  assertEquals(parseMetrics(await get("/metrics", "wrong")).has(name), false);
});

Deno.test("client_rate_limit makes all connections of one client wait, and no others", async () => {
  await using node = await startEmbeddedNode({ clientRateLimit: 5 });
  await using stack = new AsyncDisposableStack();
  const connect = async (name: string) => {
    const client = stack.use(await RespClient.connect(node.port));
    await client.call("CLIENT", "SETNAME", name);
    return client;
  };
  const [first, second, other] = [await connect("batch"), await connect("batch"), await connect("shop")];
  const startedAt = performance.now();
  const replies = Promise.all([first, second].map((client) => client.pipeline(Array(600).fill(["INCR", "n"]))));
  await until("some have run", async () => Number((await other.call("GET", "n")).text) >= 8);
  const count = Number((await other.call("GET", "n")).text);
  assert(count <= 5 + 5 * (performance.now() - startedAt) / 1000, `${count} have run`);
  await node.running.reload({ ...node.running.conf, clientRateLimit: 0 });
  assertEquals(new Set((await replies).flat().map(({ text }) => text)).size, 1200);
});

Deno.test("log_admin_commands logs each administrative command with its user, and no password", async () => {
  const lines: string[] = [];
  const notice = (text: string, fields?: LogFields) => {
    if (fields?.category === "audit") lines.push(formatMessage(text, fields).replace(/:\d+ sent/, " sent"));
  };
  await using node = await startEmbeddedNode({ logAdminCommands: true }, { logger: { ...silentLogger, notice } });
  using client = await RespClient.connect(node.port);
  await client.call("ACL", "SETUSER", "ann", "on", ">secret", "+@all", "~*");
  await client.pipeline([["AUTH", "ann", "secret"], ["SET", "k", "v"], ["CONFIG", "GET", "timeout"]]);
  await client.pipeline([["CONFIG", "SET", "requirepass", "secret"], ...Array(20).fill(["FLUSHALL"])]);
  assertMatch(lines[0]!, /^user default at 127\.0\.0\.1 sent ACL SETUSER /);
  assertMatch(lines[1]!, /^user ann at 127\.0\.0\.1 sent CONFIG SET requirepass /);
  assertEquals(lines.slice(2), Array(20).fill("user ann at 127.0.0.1 sent FLUSHALL"));
  assertEquals(lines.filter((line) => line.includes("secret")), []);
});
