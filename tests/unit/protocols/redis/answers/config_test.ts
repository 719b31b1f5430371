import { assertEquals, assertMatch } from "@std/assert";
import { bulks, RedisAnswers } from "../../../../support/redis_answers.ts";

Deno.test("CONFIG GET accepts patterns, and shows the node's options and Redis' parameters", () => {
  const client = new RedisAnswers();
  client.node.configuration.push({ name: "timeout_x", value: "5s" }, {
    name: "read_consistency",
    value: "at the start",
  });
  assertEquals(client.line("CONFIG GET timeout*"), bulks("timeout_x", "5s", "timeout", "0"));
  assertEquals(client.line("CONFIG GET read_consistency"), bulks("read_consistency", "dc_one"));
  assertEquals(client.line("CONFIG GET port bind"), bulks("port", "8102", "bind", "127.0.0.1"));
  assertEquals(client.line("CONFIG GET nosuch"), "*0\r\n");
  client.line("HELLO 3");
  assertEquals(client.line("CONFIG GET port"), "%1\r\n$4\r\nport\r\n$4\r\n8102\r\n");
});

Deno.test("CONFIG GET shows the settings of the datastore that concern its data", () => {
  const client = new RedisAnswers();
  assertEquals(client.askDatastore("CONFIG GET maxmemory", bulks("maxmemory", "9")), bulks("maxmemory", "9"));
  assertEquals(client.asked, bulks("CONFIG", "GET", "maxmemory"));
  const stored = bulks("maxmemory", "9", "port", "6379", "requirepass", "secret");
  assertEquals(client.askDatastore("CONFIG GET m*y p*t", stored), bulks("port", "8102", "maxmemory", "9"));
  assertEquals(client.asked, bulks("CONFIG", "GET", "*"));
  assertEquals(client.askDatastore("CONFIG GET p* m*", "-NOPERM\r\n"), client.line("CONFIG GET p* m*"));
  for (const own of ["port", "requirepass", "dir"]) {
    assertEquals(client.askDatastore(`CONFIG GET ${own}`, ""), undefined);
  }
});

Deno.test("CONFIG SET sets parameters of the node and of its datastore, or none", () => {
  const client = new RedisAnswers();
  assertEquals(client.askDatastore("CONFIG SET maxclients 5 MaxMemory 9", "+OK\r\n"), "+OK\r\n");
  assertEquals([client.asked, client.node.clients.max], [bulks("CONFIG", "SET", "MaxMemory", "9"), 5]);
  const error = "-ERR CONFIG SET failed\r\n";
  assertEquals(client.askDatastore("CONFIG SET maxclients 7 maxmemory x", error), error);
  assertEquals(client.node.clients.max, 5);
  for (const line of ["maxmemory 9 maxclients x", "maxmemory 9 dir /tmp", "maxmemory 9 port 1", "maxmemory"]) {
    assertEquals(client.askDatastore(`CONFIG SET ${line}`, "+OK\r\n"), undefined, line);
    assertMatch(client.line(`CONFIG SET ${line}`), /^-ERR/);
  }
  client.line("MULTI");
  assertEquals(client.askDatastore("CONFIG SET maxmemory 9", "+OK\r\n"), undefined);
});

Deno.test("DEBUG goes to the datastore only if an option allows it", () => {
  const client = new RedisAnswers();
  assertEquals(client.askDatastore("DEBUG OBJECT k", "+v\r\n"), undefined);
  assertMatch(client.line("DEBUG OBJECT k"), /^-ERR DEBUG: not allowed.* enable_debug_command allows it/);
  client.node.options.allowsDebug = true;
  assertEquals(client.askDatastore("DEBUG OBJECT k", "+v\r\n"), "+v\r\n");
  assertEquals(client.asked, bulks("DEBUG", "OBJECT", "k"));
});

Deno.test("CONFIG SET changes the node", () => {
  const client = new RedisAnswers();
  const { node } = client;
  const line = "CONFIG SET MaxClients 5 slowlog-log-slower-than -1 slowlog-max-len 7 hotkeys_sample_every 0 " +
    "trace_sample_every 9 read_consistency DC_QUORUM requirepass secret";
  assertEquals(client.line(line), "+OK\r\n");
  assertEquals(
    [
      node.clients.max,
      node.metrics.slowLog.slowerThanUs,
      node.metrics.slowLog.lengthMax,
      node.metrics.hotKeys.sampleEvery,
    ],
    [5, -1, 7, 0],
  );
  assertEquals([node.tracing.sampleEvery, node.levels, node.auth.password], [9, { read: 1, write: 0 }, "secret"]);
  assertEquals(client.line("CONFIG GET client_connections"), bulks("client_connections", "5"));
  assertEquals(client.line("CONFIG SET timeout 300"), "+OK\r\n");
  assertEquals([node.clients.idleMsMax, client.line("CONFIG GET timeout")], [300_000, bulks("timeout", "300")]);
  assertEquals(client.line("CONFIG SET client_idle_timeout 1500"), "+OK\r\n");
  assertEquals([node.clients.idleMsMax, client.line("CONFIG GET timeout")], [1500, bulks("timeout", "2")]);
  client.line("CONFIG SET timeout 9 maxclients x");
  assertEquals(node.clients.idleMsMax, 1500);
  client.ask("CONFIG", "SET", "requirepass", "");
  assertEquals(node.auth.password, undefined);
});

Deno.test("CONFIG SET sets all parameters or none, and answers with Redis' errors", () => {
  const client = new RedisAnswers();
  client.node.configuration.push({ name: "timeout_x", value: "5s" });
  const failed = (name: string) => `-ERR CONFIG SET failed (possibly related to argument '${name}') -`;
  for (
    const [line, error] of [
      ["maxclients 5 nosuch x", "-ERR Unknown option or number of arguments for CONFIG SET - 'nosuch'"],
      ["maxclients 5 MAXCLIENTS 6", `${failed("MAXCLIENTS")} duplicate parameter`],
      ["maxclients 5 port 1", `${failed("port")} can't set immutable config`],
      ["maxclients 5 timeout_x 1", `${failed("timeout_x")} can't set immutable config`],
      ["maxclients x", `${failed("maxclients")} argument couldn't be parsed into an integer`],
      ["maxclients -1", `${failed("maxclients")} argument must be between 0 and 1000000 inclusive`],
      ["maxclients 5 maxclients", "-ERR syntax error"],
    ] as const
  ) {
    assertEquals(client.line(`CONFIG SET ${line}`), `${error}\r\n`);
    assertEquals(client.node.clients.max, 0, line);
  }
  assertMatch(client.line("CONFIG SET write_consistency none"), /argument must be one of dc_one, dc_quorum/);
});

Deno.test("CONFIG RESETSTAT zeroes the counters", () => {
  const client = new RedisAnswers();
  client.node.metrics.stats.client_requests = 9;
  assertEquals(client.line("CONFIG RESETSTAT"), "+OK\r\n");
  assertEquals(client.node.metrics.stats.client_requests, 0);
});

Deno.test("CONFIG SET client-output-buffer-limit changes the limits of the named classes", () => {
  const client = new RedisAnswers();
  const name = "client-output-buffer-limit";
  const shown = (value: string) => bulks(name, value);
  const subscribers = "pubsub 33554432 8388608 60";
  assertEquals(client.line(`CONFIG GET ${name}`), shown(`normal 67108864 16777216 60 ${subscribers}`));
  assertEquals(client.ask("CONFIG", "SET", name, "normal 1gb 5mb 9"), "+OK\r\n");
  assertEquals(client.line(`CONFIG GET ${name}`), shown(`normal 1073741824 5242880 9 ${subscribers}`));
  assertMatch(client.ask("CONFIG", "SET", name, "replica 0 0 0"), /^-ERR .*Invalid client class/);
});

Deno.test("CONFIG SET tcp-keepalive accepts only the kernel's value, and names the sysctl", () => {
  const client = new RedisAnswers();
  assertEquals(client.line("CONFIG GET tcp-keepalive"), bulks("tcp-keepalive", "7200"));
  assertEquals(client.line("CONFIG SET tcp-keepalive 7200"), "+OK\r\n");
  assertMatch(client.line("CONFIG SET tcp-keepalive 60"), /^-ERR .* net.ipv4.tcp_keepalive_time/);
});

Deno.test("CONFIG GET has Redis' names for what the node does, and they can't be set", () => {
  const client = new RedisAnswers();
  assertEquals(client.line("CONFIG GET enable-debug-command"), bulks("enable-debug-command", "no"));
  client.node.options.allowsDebug = true;
  assertEquals(client.line("CONFIG GET enable-debug-command"), bulks("enable-debug-command", "yes"));
  const limit = String(client.node.options.maxRequestBytes);
  assertEquals(client.line("CONFIG GET client-query-*"), bulks("client-query-buffer-limit", limit));
  assertMatch(client.line("CONFIG SET latency-tracking no"), /immutable/);
});

Deno.test("CONFIG SET latency-tracking-info-percentiles changes INFO latencystats", () => {
  const client = new RedisAnswers();
  const name = "latency-tracking-info-percentiles";
  const { id } = client.commands.find(({ name }) => name === "get")!;
  for (const durationUs of [10, 20, 33]) client.node.metrics.commandStats.call(id, durationUs);
  assertEquals(client.ask("CONFIG", "SET", name, "0.0 50.0 100.0"), "+OK\r\n");
  assertMatch(client.line("INFO latencystats"), /_get:p0=10\.000,p50=20\.000,p100=33\.000\r/);
  for (const value of ["10 x", "10  20", "0x10"]) assertMatch(client.ask("CONFIG", "SET", name, value), / - Invalid /);
  for (const value of ["-1", "10 101"]) assertMatch(client.ask("CONFIG", "SET", name, value), /should sit between/);
  assertEquals(client.line(`CONFIG GET ${name}`), bulks(name, "0 50 100"));
});
