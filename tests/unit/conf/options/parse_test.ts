import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { parseConf } from "../../../../conf/options/parse.ts";
import type { Conf } from "../../../../conf/options/schema.ts";
import { AUTO, dataStoreAddress, Problem } from "../../../../conf/options/value_types.ts";
import { Consistency } from "../../../../core/pipeline/consistency.ts";
import { ConfError } from "../../../../conf/options/conf_error.ts";
import defaultText from "../../../../conf/dynomite.yml" with { type: "text" };
import embeddedText from "../../../../conf/embedded_durable.yml" with { type: "text" };
import memcachedText from "../../../../conf/memcached_single.yml" with { type: "text" };
import redisText from "../../../../conf/redis_single.yml" with { type: "text" };

/** A pool with the required options and `lines`. */
function pool(...lines: string[]): string {
  return ["dyn_o_mite:", "  listen: 127.0.0.1:8102", "  servers: [embedded]", ...lines.map((line) => `  ${line}`), ""]
    .join("\n");
}

function read(text: string): Conf {
  return parseConf(text, "test.yml").conf;
}

function errorsOf(text: string): string[] {
  try {
    parseConf(text, "test.yml");
  } catch (error) {
    assert(error instanceof ConfError, String(error));
    return error.message.split("\n");
  }
  return [];
}

/** The only error of `text`. */
function errorOf(text: string): string {
  const errors = errorsOf(text);
  assertEquals(errors.length, 1, errors.join("\n"));
  return errors[0]!;
}

Deno.test("parseConf() reads times with a unit", () => {
  const timeoutOf = (written: string) => read(pool(`timeout: ${written}`)).timeoutMs;
  assertEquals(["5s", "5 S", "250ms", "2m", "1h", "7"].map(timeoutOf), [5000, 5000, 250, 120_000, 3_600_000, 7]);
  assertEquals(read(pool("slowlog_log_slower_than: 10ms")).slowlogSlowerThanUs, 10_000);
  const expected = "expected an integer from 1 to 2147483647, in ms or with a unit, such as 5s or 2m";
  for (const written of ["5x", "0s", "1.5s", "99999d", "s"]) {
    assertEquals(errorOf(pool(`timeout: ${written}`)), `test.yml:4: timeout: ${expected}, got "${written}"`);
  }
});

Deno.test("parseConf() knows what other programs call an option, and suggests none without effect", () => {
  assertEquals(errorOf(pool("port: 1")), "test.yml:4: port: unknown option; did you mean listen?");
  assertEquals(errorOf(pool("bind: 1")), "test.yml:4: bind: unknown option; did you mean listen?");
  assertEquals(
    errorOf(pool("maxclients: 1")),
    "test.yml:4: maxclients: unknown option; did you mean client_connections?",
  );
});

Deno.test("parseConf() fills in the defaults", () => {
  const conf = read(pool());
  assertEquals(conf.poolName, "dyn_o_mite");
  assertEquals(conf.listen, { kind: "tcp", host: "127.0.0.1", port: 8102 });
  assertEquals(conf.dynListen, undefined);
  assertEquals(conf.server, { kind: "embedded", path: undefined, name: "embedded" });
  assertEquals(conf.dataStore, "redis");
  assertEquals(conf.timeoutMs, 5000);
  assertEquals(conf.tokens, [0]);
  assertEquals(conf.dynSeeds, []);
  assertEquals(conf.hash, "murmur");
  assertEquals(conf.hashTag, undefined);
  assertEquals(conf.readConsistency, Consistency.Quorum);
  assertEquals(conf.maxRequestBytes, 64 * 1024 * 1024);
  assertEquals(conf.bufferBudgetBytes, AUTO);
});

Deno.test("parseConf() reads the embedded default and every sample without a notice", () => {
  const texts = { defaultText, embeddedText, memcachedText, redisText };
  for (const [name, text] of Object.entries(texts)) {
    const { conf, notices } = parseConf(text, name);
    assertEquals(notices, []);
    assertEquals(conf.listen, { kind: "tcp", host: "127.0.0.1", port: 8102 });
    assertEquals(conf.statsListen, { kind: "tcp", host: "127.0.0.1", port: 22222 });
    assertEquals(conf.tokens, [0]);
  }
  assertEquals(read(memcachedText).dataStore, "memcached");
  assertEquals(read(embeddedText).server, { kind: "embedded", path: "/var/lib/dynomite/node.db", name: "embedded" });
});

Deno.test("parseConf() keeps false and 0, which C Dynomite reads as unset", () => {
  const conf = read(pool("preconnect: false", "auto_eject_hosts: false", "client_connections: 0", "conn_msg_rate: 0"));
  assertEquals([conf.preconnect, conf.autoEjectHosts], [false, false]);
  assertEquals([conf.clientConnections, conf.connMsgRate], [0, 0]);
});

Deno.test("parseConf() accepts document markers, flow style, quotes, comments, CRLF and any pool name", () => {
  const flow = `--- # start\n{"my pool": {listen: '127.0.0.1:1', "servers": ["embedded"],\n tokens: [1, 2]}}\n...\n`;
  const conf = read(flow);
  assertEquals([conf.poolName, conf.listen, conf.tokens], ["my pool", { kind: "tcp", host: "127.0.0.1", port: 1 }, [
    1,
    2,
  ]]);
  const block = "---\r\n# c\r\ndyn_o_mite: # pool\r\n  listen: /run/d.sock # c\r\n  servers:\r\n  - embedded\r\n";
  assertEquals(read(block).listen, { kind: "unix", path: "/run/d.sock" });
});

Deno.test("parseConf() accepts a scalar for a list, as C Dynomite does", () => {
  const conf = read(
    "p:\n  listen: a:1\n  servers: 127.0.0.1:6379:1\n  dyn_listen: a:2\n  tokens: 5\n  dyn_seeds: b:2:r:d:7\n",
  );
  assertEquals(conf.server, { kind: "tcp", host: "127.0.0.1", port: 6379, name: "127.0.0.1:6379" });
  assertEquals(conf.dynSeeds.map((seed) => seed.tokens), [[7]]);
});

Deno.test("parseConf() reads tokens from an integer, a comma list or a YAML list, and keeps their order", () => {
  assertEquals(read(pool("tokens: '101134286'")).tokens, [101134286]);
  assertEquals(read(pool("tokens: 010")).tokens, [10]);
  assertEquals(read(pool("tokens: 3,1,2")).tokens, [3, 1, 2]);
  assertEquals(read(pool("tokens:", "- '4294967295'", "- 0,7")).tokens, [4294967295, 0, 7]);
});

Deno.test("parseConf() rejects tokens that C Dynomite would misread", () => {
  for (
    const bad of [
      "4294967296",
      "5000000000",
      "170141183460469231731687303715884105728",
      "abc",
      "' 7'",
      "'1, 2'",
      "-5",
      "1e3",
    ]
  ) {
    assertStringIncludes(errorOf(pool(`tokens: ${bad}`)), "test.yml:4: tokens:");
  }
  assertStringIncludes(errorOf(pool("tokens: 1,1")), 'got "1,1" (1 is repeated)');
  assertStringIncludes(errorOf(pool("tokens: []")), "test.yml:4: tokens: expected ");
  assertStringIncludes(errorOf(pool("tokens:", "- 1", "- x", "- 1")), 'got "1,x,1" (invalid token "x")');
});

Deno.test("parseConf() reads every form of a servers line", () => {
  const server = (line: string) => read(`p:\n  listen: a:1\n  servers:\n  - ${JSON.stringify(line)}\n`).server;
  const tcp = (host: string, port: number, name: string) => ({ kind: "tcp" as const, host, port, name });
  assertEquals(server("127.0.0.1:6379:1"), tcp("127.0.0.1", 6379, "127.0.0.1:6379"));
  assertEquals(server("127.0.0.1:6379"), tcp("127.0.0.1", 6379, "127.0.0.1:6379"));
  assertEquals(server("cache:11211:1"), tcp("cache", 11211, "cache"));
  assertEquals(server("cache:6379:1 main"), tcp("cache", 6379, "main"));
  assertEquals(server("[::1]:6379:1"), tcp("::1", 6379, "[::1]:6379"));
  assertEquals(server("[::1]:6379"), tcp("::1", 6379, "[::1]:6379"));
  assertEquals(server("::1:6379:1"), tcp("::1", 6379, "[::1]:6379"));
  assertEquals(server("/run/redis.sock:1"), { kind: "unix", path: "/run/redis.sock", name: "/run/redis.sock" });
  assertEquals(server("/run/redis.sock local"), { kind: "unix", path: "/run/redis.sock", name: "local" });
  const { parse, format } = dataStoreAddress;
  assertEquals(parse("rediss://cache:6379 main"), { ...tcp("cache", 6379, "main"), usesTls: true });
  assertEquals(format({ ...tcp("cache", 6379, "main"), usesTls: true }), "rediss://cache:6379:1 main");
  assert(parse("rediss:///run/redis.sock") instanceof Problem);
  assertEquals(server("embedded:data/node.db"), { kind: "embedded", path: "data/node.db", name: "embedded" });
});

Deno.test("parseConf() rejects invalid servers lines", () => {
  for (
    const bad of [
      "127.0.0.1",
      "127.0.0.1:0:1",
      "127.0.0.1:70000:1",
      "127.0.0.1:6379:heavy",
      ":6379:1",
      "a b:1:1",
      "embedded:",
    ]
  ) {
    const text = `p:\n  listen: a:1\n  servers:\n  - ${JSON.stringify(bad)}\n`;
    assertStringIncludes(errorOf(text), `, got ${JSON.stringify(bad)}`);
  }
  assertStringIncludes(errorOf("p:\n  listen: a:1\n  servers: []\n"), "servers: expected one entry, got 0");
  assertStringIncludes(errorOf("p:\n  listen: a:1\n"), "servers: missing");
});

Deno.test("parseConf() leaves this node and repeated lines out of the seeds", () => {
  const { conf, notices } = parseConf(
    pool(
      "dyn_listen: 10.0.0.1:8101",
      "rack: r1",
      "datacenter: dc1",
      "tokens: 0",
      "dyn_seeds:",
      "- 10.0.0.1:8101:r1:dc1:0",
      "- 10.0.0.2:8101:r2:dc1:0",
      "- '[fe80::2]:8101:r3:dc1:0,9 third:8101'",
      "- 10.0.0.2:8101:r2:dc1:0",
    ),
    "test.yml",
  );
  assertEquals(conf.dynSeeds, [
    { host: "10.0.0.2", port: 8101, rack: "r2", datacenter: "dc1", tokens: [0], name: "10.0.0.2" },
    { host: "fe80::2", port: 8101, rack: "r3", datacenter: "dc1", tokens: [0, 9], name: "third" },
  ]);
  assertEquals(notices, [
    "test.yml:12: dyn_seeds: no effect: 10.0.0.2:8101 is repeated",
  ]);
});

Deno.test("parseConf() rejects seeds that would split the ring", () => {
  const seeds = (...lines: string[]) =>
    errorOf(pool("dyn_listen: 0.0.0.0:8101", "rack: r1", "datacenter: d", "tokens: 5", "dyn_seeds:", ...lines));
  assertStringIncludes(
    seeds("- b:8102:r1:d:5"),
    "test.yml:9: dyn_seeds: expected unused tokens for b:8102, got 5 of this node",
  );
  assertStringIncludes(seeds("- b:8101:r2:d:7", "- c:8101:r2:d:7"), "got 7 of b:8101");
  assertStringIncludes(seeds("- b:8101:r2:d:7", "- b:8101:r3:d:7"), "got two different ones for b:8101");
  assertStringIncludes(seeds("- b:8101:r$2:d:7"), "(invalid rack)");
});

Deno.test("parseConf() requires dyn_listen and tokens on a node with peers", () => {
  assertEquals(errorsOf(pool("dyn_seeds: b:1:r:d:0")).map((error) => error.split(":")[1]!.trim()), [
    "dyn_listen",
    "tokens",
  ]);
});

Deno.test("parseConf() requires dyn_seed_file with file_provider, and dyn_listen with every provider", () => {
  const place = ["dyn_listen: 127.0.0.1:8101", "tokens: 5"];
  assertStringIncludes(
    errorOf(pool(...place, "dyn_seed_provider: file_provider")),
    "dyn_seed_provider: file_provider requires dyn_seed_file",
  );
  const { conf, notices } = parseConf(
    pool(...place, "dyn_seed_provider: file_provider", "dyn_seed_file: /s"),
    "test.yml",
  );
  assertEquals([conf.dynSeedProvider, conf.dynSeedFile, notices], ["file_provider", "/s", []]);
  assertEquals(parseConf(pool("dyn_seed_file: /s"), "test.yml").notices.map((notice) => notice.split(": ")[1]), [
    "dyn_seed_file",
  ]);
  assertEquals(
    errorsOf(pool("dyn_seed_provider: florida_provider")).map((error) => error.split(":")[1]!.trim()),
    ["dyn_listen", "tokens"],
  );
});

Deno.test("parseConf() reads sizes with units", () => {
  assertEquals(read(pool("max_request_bytes: 2097152")).maxRequestBytes, 2097152);
  assertEquals(read(pool("max_request_bytes: 512MB", "buffer_budget: 1gb")).maxRequestBytes, 512 * 1024 ** 2);
  assertEquals(read(pool("max_request_bytes: 512mb", "buffer_budget: auto")).bufferBudgetBytes, AUTO);
  assertStringIncludes(errorOf(pool("buffer_budget: 1kb")), "expected auto, or a size from 1mb");
  assertStringIncludes(errorOf(pool("max_request_bytes: 513mb")), "from 1kb to 512mb");
  assertStringIncludes(errorOf(pool("max_request_bytes: 64m")), 'got "64m"');
});

Deno.test("parseConf() accepts the options of 2014", () => {
  assertEquals(read(pool("redis: true")).dataStore, "redis");
  assertEquals(read(pool("redis: false")).dataStore, "memcached");
  assertStringIncludes(
    errorOf(pool("redis: true", "data_store: 1")),
    "test.yml:4: redis: true contradicts data_store: memcached",
  );
  const { notices } = parseConf(pool("dyn_secure_listen: 0.0.0.0:8103", "server_connections: 2"), "test.yml");
  assertEquals(notices.map((line) => line.slice(0, "test.yml:4: dyn_s".length)), [
    "test.yml:4: dyn_s",
    "test.yml:5: serve",
  ]);
});

Deno.test("parseConf() rejects options that contradict each other", () => {
  assertStringIncludes(errorOf(pool("stats_listen: 127.0.0.1:8102")), "overlaps listen (127.0.0.1:8102)");
  assertStringIncludes(errorOf(pool("dyn_listen: 0.0.0.0:8102")), "overlaps listen");
  assertStringIncludes(errorOf("p: {listen: 127.0.0.1:8102, servers: 127.0.0.1:8102:1}"), "this node's own listen");
  assertStringIncludes(errorOf("p: {listen: 0.0.0.0:8102, servers: localhost:8102:1}"), "this node's own listen");
  assertStringIncludes(errorOf(pool("datastore_password: x")), "servers is the embedded engine");
  assertStringIncludes(
    errorOf("p: {listen: a:1, servers: b:2:1, datastore_user: u}"),
    "datastore_user: requires datastore_password",
  );
  assertStringIncludes(errorOf(pool("buffer_budget: 1mb")), "expected at least max_request_bytes (64mb), got 1mb");
});

Deno.test("parseConf() accepts a remote server on the port of a listener on every interface", () => {
  assertEquals(read("p: {listen: 0.0.0.0:6379, servers: redis.example:6379:1}").server.kind, "tcp");
});

Deno.test("parseConf() reports options without effect", () => {
  const noticesOf = (text: string) => parseConf(text, "test.yml").notices.join("\n");
  assertStringIncludes(noticesOf(pool("data_store_sync: full")), "test.yml:4: data_store_sync: no effect");
  const ofServer = (more: string) =>
    noticesOf(`p: {listen: 127.0.0.1:8102, servers: 127.0.0.1:6379:1, data_store_sync: normal${more}}`);
  assertEquals(ofServer(""), "");
  assertStringIncludes(ofServer(", data_store: memcached"), "data_store_sync: no effect");
  assertStringIncludes(
    noticesOf(pool("read_repairs_enabled: true", "read_consistency: dc_one")),
    "must both be above dc_one",
  );
  assertStringIncludes(noticesOf(pool("timeout: 0")), "timeout: 0 means unset, as in C Dynomite: the default, 5000,");
});

Deno.test("parseConf() reports a file with the wrong structure", () => {
  assertStringIncludes(
    errorOf(""),
    "test.yml: expected a pool, such as `dyn_o_mite:`, with the options indented below it, got nothing",
  );
  assertStringIncludes(errorOf("# only a comment\n"), "got nothing");
  assertStringIncludes(errorOf("- a\n"), "got a list");
  assertStringIncludes(errorOf("hello"), 'got "hello"');
  assertStringIncludes(
    errorOf("dyn_o_mite:\n"),
    "test.yml:1: dyn_o_mite: expected options, as `key: value`, got nothing",
  );
  assertStringIncludes(
    errorOf("listen: 127.0.0.1:8102\nservers: [embedded]\n"),
    "test.yml:1: listen: the option is outside a pool",
  );
  assertStringIncludes(errorOf("p:\n  listen: [\n"), "invalid YAML");
  assertStringIncludes(errorOf("p:\n  listen: a\n   b: c\n"), "test.yml:3: invalid YAML");
  assertStringIncludes(errorOf("p: {listen: a:1, servers: embedded}\n---\nq: 1\n"), "invalid YAML");
  assertStringIncludes(errorOf(`p: ${"[".repeat(100000)}`), "invalid YAML");
  assertStringIncludes(errorOf("p: &a\n  listen: a:1\n  servers: *a\n"), ", got a mapping");
});

Deno.test("parseConf() never shows a password in an error", () => {
  const text = pool("requirepass: [hunter2, hunter3]", "requirepas: hunter4");
  const errors = errorsOf(text);
  assertEquals(errors.length, 2);
  assert(!errors.join().includes("hunter"), errors.join("\n"));
  assertStringIncludes(errors[1]!, "did you mean requirepass?");
});

Deno.test("parseConf() reports all errors of a file in the order of their lines", () => {
  const text = `---
# everything wrong
dyn_o_mite:
  listen: 127.0.0.1
  dyn_listen: 127.0.0.1:99999
  stats_listen: "127.0.0.1:22222"
  tokens: [1, 4294967296,
    abc]
  servers:
  # two of them
  - 127.0.0.1:6379:1

  -   127.0.0.1:6380:1
  dyn_seeds:
    - 10.0.0.1:8101:r2:dc1:5
    - 10.0.0.2:8101:r2:dc1
  time_out: 5
  timeout: -5
  timeout: 99999999999
  preconnect: yes
  hash: Murmel
  hash_tag: "{"
  read_consistency: dc_quorumx
  secure_server_option: racks
  data_store: 5
  mbuf_size: 1000
  rack: 'a
    b'
  datacenter: |
    dc: 1
  max_request_bytes: 1gb
  env:
other_pool:
  listen: 1
`;
  assertEquals(
    errorsOf(text).map((error) =>
      /^test\.yml:([0-9]+): ([a-z_]+): (?:.*, got (.*))?/.exec(error)?.slice(1, 4).join(" ").trimEnd()
    ),
    [
      '4 listen "127.0.0.1" (no port)',
      '5 dyn_listen "127.0.0.1:99999" (the port must be from 1 to 65535)',
      '7 tokens "1,4294967296,abc" (invalid token "4294967296")',
      "13 servers 2",
      '16 dyn_seeds "10.0.0.2:8101:r2:dc1" (too few fields)',
      "17 time_out",
      "19 timeout",
      '19 timeout "99999999999"',
      '20 preconnect "yes"',
      '21 hash "Murmel"',
      '22 hash_tag "{"',
      '23 read_consistency "dc_quorumx"',
      '24 secure_server_option "racks"',
      '25 data_store "5"',
      '26 mbuf_size "1000"',
      '27 rack "a b"',
      '29 datacenter "dc: 1\\n"',
      '31 max_request_bytes "1gb"',
      "32 env nothing",
      "33 other_pool another after dyn_o_mite",
    ],
  );
});
