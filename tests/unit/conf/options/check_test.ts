import { assertEquals, assertThrows } from "@std/assert";
import { ConfError } from "../../../../conf/options/conf_error.ts";
import { parseConf } from "../../../../conf/options/parse.ts";

/** The options that a file with `lines` gets a notice for. */
function noticed(...lines: string[]): string[] {
  const text = ["p:", "listen: 127.0.0.1:8102", "dyn_listen: 127.0.0.1:8101", "tokens: 5", ...lines];
  const { notices } = parseConf(text.map((line, index) => index === 0 ? line : `  ${line}`).join("\n"), "test.yml");
  return notices.map((notice) => notice.split(": ")[1]!);
}

Deno.test("checkConf() reports options that need gossip, and options without effect", () => {
  const server = "servers: 127.0.0.1:6379:1";
  assertEquals(noticed(server, "enable_gossip: true", "gos_interval: 5000", "env: network"), []);
  assertEquals(noticed(server, "gos_interval: 5000", "gos_phi_threshold: 9", "gos_forget_after: 0"), [
    "gos_interval",
    "gos_phi_threshold",
    "gos_forget_after",
  ]);
  assertEquals(
    noticed(
      server,
      "read_consistency: dc_quorum",
      "write_consistency: dc_quorum",
      "read_repairs_enabled: true",
      "pem_key_file: a.pem",
    ),
    ["read_repairs_enabled", "pem_key_file"],
  );
});

Deno.test("checkConf() accepts options that a seeds provider uses", () => {
  const options = ["gos_interval: 5000", "env: network"];
  assertEquals(noticed("servers: 127.0.0.1:6379:1", "dyn_seed_provider: dns_provider", ...options), []);
  assertEquals(
    noticed("servers: embedded", "dyn_seed_provider: florida_provider", "max_link_pending: 9", ...options),
    [],
  );
});

Deno.test("checkConf() accepts explicit default values", () => {
  assertEquals(
    noticed(
      "servers: embedded",
      "dyn_seeds: 127.0.0.1:8101:localrack:localdc:5",
      "dyn_seed_provider: simple_provider",
      "enable_gossip: false",
      "read_repairs_enabled: false",
      "secure_server_option: none",
    ),
    [],
  );
});

Deno.test("checkConf() reports options that have no effect with the embedded engine", () => {
  const options = [
    "datastore_connections: 2",
    "preconnect: false",
    "auto_eject_hosts: false",
    "server_retry_timeout: 1000",
    "server_failure_limit: 5",
    "max_link_pending: 100",
  ];
  assertEquals(
    noticed("servers: embedded", ...options.toSpliced(2, 1)),
    options.toSpliced(2, 1).map((line) => line.split(":")[0]!),
  );
  assertEquals(noticed("servers: embedded", "dyn_seeds: b:8101:r2:d:5", ...options), [
    "datastore_connections",
    "preconnect",
    "server_retry_timeout",
    "server_failure_limit",
  ]);
  assertEquals(noticed("servers: 127.0.0.1:6379:1", ...options), ["server_failure_limit"]);
});

Deno.test("checkConf() lists options of replication that have no effect", () => {
  const options = ["replication: ordered", "primary_timeout: 2000"];
  for (const server of ["servers: embedded", "servers: 127.0.0.1:6379:1"]) {
    assertEquals(noticed(server, ...options), []);
    assertEquals(noticed(server, "data_store: 1", ...options), []);
    assertEquals(noticed(server, "data_store: 1", "primary_timeout: 2000"), []);
    assertEquals(noticed(server, "replication: leaderless", "primary_timeout: 2000"), ["primary_timeout"]);
  }
});

Deno.test("checkConf() checks the options of TLS together", () => {
  const server = "servers: 127.0.0.1:6379:1";
  const problems = (...lines: string[]) => {
    const error = assertThrows(() => noticed(server, ...lines), ConfError);
    return error.problems.map(({ key, text }) => `${key}: ${text.split(/[,;]/)[0]}`);
  };
  const files = ["tls_cert_file: a.crt", "tls_key_file: a.key"];
  assertEquals(problems("listen_tls: 127.0.0.1:8103"), ["listen_tls: requires tls_cert_file"]);
  assertEquals(problems("stats_tls: true", files[0]!), ["tls_cert_file: requires tls_key_file"]);
  assertEquals(problems("tls_ca_file: ca.crt", ...files), ["tls_ca_file: requires secure_server_option: all"]);
  assertThrows(() => noticed("servers: rediss://a:6379"), ConfError, "rediss:// requires datastore_tls_ca_file");
  assertEquals(noticed(server, ...files), ["tls_cert_file"]);
  assertEquals(noticed(server, "tls_client_ca_file: a", "datastore_tls_ca_file: a"), [
    "tls_client_ca_file",
    "datastore_tls_ca_file",
  ]);
  assertEquals(noticed("servers: rediss://redis.example:6379", "datastore_tls_ca_file: a"), []);
});

Deno.test("checkConf() refuses options with which cluster clients couldn't work", () => {
  const refuses = (message: string, ...lines: string[]) =>
    assertThrows(() => noticed("servers: 127.0.0.1:8200:1", ...lines), ConfError, message);
  const on = "redis_cluster: true";
  refuses("redis_cluster: requires data_store: redis", on, "data_store: memcached");
  refuses("hash_tag: expected {}, as hash: redis_slots requires, got []", "hash: redis_slots", 'hash_tag: "[]"');
  refuses("is 68102; expected at most 65535", on, "redis_cluster_port_offset: 60000");
  refuses("announced_listen plus redis_cluster_port_offset is 70000", on, "announced_listen: a.example:60000");
  refuses("is 18102; expected a port that no other option has", on, "stats_listen: 0.0.0.0:18102");
  refuses("is 8200; expected a port that no other option has", on, "redis_cluster_port_offset: 98");
  const withoutEffect = ["redis_cluster_port_offset: 1", "announced_listen_tls: a.example:1"];
  assertEquals(noticed("servers: embedded", ...withoutEffect), ["redis_cluster_port_offset", "announced_listen_tls"]);
});
