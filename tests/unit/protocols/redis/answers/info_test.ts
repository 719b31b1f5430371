import { assertEquals, assertMatch } from "@std/assert";
import { noQueues } from "../../../../../core/stats/upstream_stats.ts";
import { readActivity } from "../../../../../core/node/activity.ts";
import { bulk, bulks, RedisAnswers } from "../../../../support/redis_answers.ts";

/** The names of the sections in a reply. */
function sectionsOf(reply: string): string[] {
  return [...reply.matchAll(/^# (\w+)\r$/gm)].map(([, name]) => name!);
}

Deno.test("INFO shows the default sections, the requested ones, or all", () => {
  const client = new RedisAnswers();
  const usual = [
    ...["Server", "Clients", "Memory", "Persistence", "Stats", "Replication", "CPU", "Modules", "Dynomite", "Cluster"],
  ];
  const all = [...usual, "Commandstats", "Errorstats", "Latencystats"];
  assertEquals(sectionsOf(client.line("INFO")), [...usual, "Errorstats"]);
  assertEquals(sectionsOf(client.line("INFO default")), [...usual, "Errorstats"]);
  assertEquals(sectionsOf(client.line("INFO everything")), all);
  assertEquals(sectionsOf(client.line("INFO all")), all);
  assertEquals(sectionsOf(client.line("INFO COMMANDSTATS server")), ["Server", "Commandstats"]);
  assertEquals(client.line("INFO nosuch"), bulk(""));
  assertEquals(client.line("INFO cluster"), bulk("# Cluster\r\ncluster_enabled:0\r\n"));
  client.line("HELLO 3");
  assertMatch(client.line("INFO cpu"), /^=\d+\r\ntxt:# CPU\r\nused_cpu_sys:1\.000000\r\n/);
});

Deno.test("INFO shows the figures of the node", () => {
  const client = new RedisAnswers();
  const { stats, measures } = client.node.metrics;
  stats.client_requests = 2;
  stats.client_accepted = 4;
  const queues = noQueues;
  const node = {
    ...client.node,
    localStore: { queues },
    peers: { queues, list: () => [] },
    ports: { inboundPeers: () => [] },
  };
  measures.start(client.clock, () => readActivity(node));
  stats.client_requests = 9;
  client.clock.advance(5_000);
  client.node.clients.max = 100;
  const info = client.line("INFO");
  for (
    const line of [
      "dynomite_version:0.0.0",
      "tcp_port:8102",
      "connected_clients:1",
      "maxclients:100",
      "run_id:[0-9a-f]{40}",
      "used_memory:300",
      "used_memory_human:300B",
      "used_memory_peak_human:500B",
      "total_connections_received:4",
      "instantaneous_ops_per_sec:1",
      "buffer_budget_used:7",
      "waiting_replies_limit:25",
      "total_commands_processed:9",
      "datastore:engine",
      "read_consistency:dc_one",
    ]
  ) assertMatch(info, new RegExp(`^${line}\r$`, "m"));
});

Deno.test("INFO asks the datastores for its section Keyspace", () => {
  const client = new RedisAnswers();
  const lines = "# Keyspace\r\ndb0:keys=3,expires=1,avg_ttl=5\r\ndb7:keys=1,expires=0,avg_ttl=0\r\n";
  assertEquals(client.askDatastore("INFO keyspace", bulk(lines)), bulk(lines));
  // The last database of a Redis server is reserved.
  assertEquals(client.askDatastore("INFO keyspace", bulk(`${lines}db15:keys=1,expires=0,avg_ttl=0\r\n`)), bulk(lines));
  assertEquals(sectionsOf(client.askDatastore("INFO", bulk(lines))!).at(-2), "Keyspace");
  assertEquals(sectionsOf(client.askDatastore("INFO", "-ERR down\r\n")!).at(-2), "Cluster");
  assertEquals(client.askDatastore("INFO server", bulk(lines)), undefined);
  client.session.authenticated = false;
  assertEquals(client.askDatastore("INFO", bulk(lines)), undefined);
});

Deno.test("INFO shows what the datastore says of its data, and the rest of the node", () => {
  const client = new RedisAnswers();
  client.node.metrics.stats.client_requests = 9;
  const own = "# Server\r\nused_memory:1\r\n\r\n# Memory\r\nused_memory:5\r\nmaxmemory_policy:allkeys-lru\r\n\r\n" +
    "# Stats\r\ntotal_commands_processed:77\r\nkeyspace_hits:3\r\n";
  const info = client.askDatastore("INFO memory stats", bulk(own))!;
  assertEquals(client.asked, bulks("INFO"));
  assertMatch(info, /^used_memory_human:5B\r$[^]*^mem_replication_log:64\r\nmem_buffers:20\r\nmem_heap:200\r$/m);
  for (const line of ["used_memory:5", "maxmemory_policy:allkeys-lru", "buffer_budget:100", "keyspace_hits:3"]) {
    assertMatch(info, new RegExp(`^${line}\r$`, "m"));
  }
  assertEquals(info.match(/^(used_memory|total_commands_processed):.*$/gm), [
    "used_memory:5",
    "total_commands_processed:9",
  ]);
  assertMatch(client.askDatastore("INFO memory", "-ERR down\r\n")!, /^used_memory:300\r$/m);
});

Deno.test("INFO makes up nothing about a datastore that doesn't answer", () => {
  const info = new RedisAnswers().askDatastore("INFO", "-ERR down\r\n")!;
  assertEquals(info.match(/^(maxmemory|aof_|rdb_|evicted_keys|expired_keys|loading).*/gm), ["loading:0"]);
});

Deno.test("INFO counts the keys of a single database, whatever its number in the datastore", () => {
  const client = new RedisAnswers();
  client.node.options.databases = 1;
  assertEquals(
    client.askDatastore("INFO keyspace", ":4\r\n"),
    bulk("# Keyspace\r\ndb0:keys=4,expires=0,avg_ttl=0\r\n"),
  );
  assertEquals(client.askDatastore("INFO keyspace", ":0\r\n"), bulk("# Keyspace\r\n"));
});

Deno.test("INFO has Redis' lines for commands, errors and latencies", () => {
  const client = new RedisAnswers();
  const { commandStats } = client.node.metrics;
  const { id } = client.commands.find(({ name }) => name === "get")!;
  for (const durationUs of [10, 20, 33]) commandStats.call(id, durationUs);
  commandStats.fail(id);
  commandStats.reject(client.commands.find(({ name }) => name === "set")!.id);
  commandStats.error("ERR");
  assertMatch(client.line("INFO stats"), /^total_error_replies:1\r$/m);
  assertEquals(
    client.line("INFO commandstats errorstats latencystats"),
    bulk(
      [
        "# Commandstats",
        "cmdstat_get:calls=3,usec=63,usec_per_call=21.00,rejected_calls=0,failed_calls=1",
        "cmdstat_set:calls=0,usec=0,usec_per_call=0.00,rejected_calls=1,failed_calls=0",
        "",
        "# Errorstats",
        "errorstat_ERR:count=1",
        "",
        "# Latencystats",
        "latency_percentiles_usec_get:p50=20.000,p99=33.000,p99.9=33.000",
        "",
      ].join("\r\n"),
    ),
  );
});

Deno.test("LATENCY HISTOGRAM counts the calls of clients by powers of two", () => {
  const client = new RedisAnswers();
  const idOf = (command: string) => client.commands.find(({ name }) => name === command)!.id;
  for (const durationUs of [10, 20, 33]) client.node.metrics.commandStats.call(idOf("get"), durationUs);
  client.node.metrics.commandStats.call(idOf("client|id"), 1);
  const get = "*4 $5 calls :3 $14 histogram_usec *6 :16 :1 :32 :2 :64 :3 ";
  const id = "*4 $5 calls :1 $14 histogram_usec *2 :1 :1 ";
  const cases = {
    "": `*4 $9 client|id ${id}$3 get ${get}`,
    "set GET": `*2 $3 get ${get}`,
    client: `*2 $9 client|id ${id}`,
  };
  for (const [names, expected] of Object.entries(cases)) {
    const reply = client.line(`LATENCY HISTOGRAM ${names}`.trim());
    assertEquals(reply.replaceAll("\r\n", " "), expected);
  }
});
