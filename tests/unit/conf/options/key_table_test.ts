/**
 * Every option, those of C Dynomite (today's and those of 2014) and our own: the default, and valid and invalid texts.
 */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { formatField } from "../../../../conf/options/describe.ts";
import { parseConf } from "../../../../conf/options/parse.ts";
import { findOption, optionRows } from "../../../../conf/options/schema.ts";
import { ConfError } from "../../../../conf/options/conf_error.ts";

interface Row {
  readonly key: string;
  /** The value when the file doesn't set the option; undefined: none. */
  readonly default?: string;
  /** The text in the file, and how `format` writes the value. */
  readonly valid: readonly (readonly [text: string, value: string])[];
  readonly invalid: readonly string[];
  /** Other lines that the file needs. */
  readonly with?: readonly string[];
  /** For options without effect: words of the notice. */
  readonly notice?: string;
}

/** Texts that aren't integers; C Dynomite accepts some of them. */
const notIntegers = ["-1", "+5", "1.5", "5mm", "0x10", "1e3", "abc", "''", "~", "[1, 2]", "{a: 1}", "99999999999"];
const notBooleans = ["yes", "on", "1", "0", "''", "[true, false]"];
const notAddresses = [
  "127.0.0.1",
  ":8102",
  "127.0.0.1:0",
  "127.0.0.1:65536",
  "127.0.0.1:port",
  "a b:1",
  "''",
  "[a:1, b:2]",
];
const withCertificate = ["tls_cert_file: a.crt", "tls_key_file: a.key"];
const own = (text: string): readonly [string, string] => [text, text];

/** Options of the current C Dynomite, in the order of its reference. */
const current: readonly Row[] = [
  {
    key: "listen",
    valid: [
      own("127.0.0.1:1"),
      own("0.0.0.0:65535"),
      ["::1:8102", "[::1]:8102"],
      ["'[::1]:8102'", "[::1]:8102"],
      own("/run/d.sock"),
    ],
    invalid: notAddresses,
  },
  {
    key: "dyn_listen",
    valid: [own("10.0.0.1:8101"), own("node.example:8101")],
    invalid: [...notAddresses, "/run/peer.sock"],
  },
  {
    key: "stats_listen",
    default: "0.0.0.0:22222",
    valid: [own("127.0.0.1:22222")],
    invalid: [...notAddresses, "/run/stats.sock"],
  },
  { key: "stats_interval", valid: [["0", ""], ["30000", ""]], invalid: notIntegers, notice: "no effect" },
  {
    key: "servers",
    valid: [
      ["127.0.0.1:6379:1", "127.0.0.1:6379:1 127.0.0.1:6379"],
      ["127.0.0.1:6379:1 main", "127.0.0.1:6379:1 main"],
      ["127.0.0.1:6379", "127.0.0.1:6379:1 127.0.0.1:6379"],
      ["cache:11211:1", "cache:11211:1 cache"],
      ["/run/redis.sock:1", "/run/redis.sock:1 /run/redis.sock"],
      ["/run/redis.sock:1 main", "/run/redis.sock:1 main"],
      own("embedded"),
      ["EMBEDDED", "embedded"],
      ["Embedded:/Data.db", "embedded:/Data.db"],
      ["EMBEDDED:6379:1 main", "EMBEDDED:6379:1 main"],
      own("embedded:/var/lib/d.db"),
    ],
    invalid: ["127.0.0.1", "127.0.0.1:0:1", "127.0.0.1:6379:heavy", "''", "[]", "[embedded, embedded]", "'embedded:'"],
  },
  {
    key: "data_store",
    default: "redis",
    valid: [["0", "redis"], ["1", "memcached"], own("redis"), own("memcached")],
    invalid: ["2", "5", "-1", "Reds", "''", "[0, 1]"],
  },
  {
    key: "datacenter",
    default: "localdc",
    valid: [own("us-east-1"), own("0")],
    invalid: ["''", "'a b'", "a$b", "a|b", "'a,b'", "a:b"],
  },
  {
    key: "rack",
    default: "localrack",
    valid: [own("us-east-1a"), own("true")],
    invalid: ["''", "'a b'", "a$b", "a|b", "'a,b'", "a:b"],
  },
  { key: "env", default: "aws", valid: [own("aws"), own("network"), own("anything")], invalid: ["''", "[a, b]"] },
  {
    key: "tokens",
    default: "0",
    valid: [
      own("0"),
      own("4294967295"),
      ["'101134286'", "101134286"],
      ["00012", "12"],
      ["'3,1,2'", "3,1,2"],
      ["[1, 2]", "1,2"],
    ],
    invalid: [
      "4294967296",
      "5000000000",
      "12345678901",
      "170141183460469231731687303715884105728",
      "abc",
      "' 7'",
      "'1, 2'",
      "-5",
      "''",
      "'1,1'",
      "[1, 1]",
      "1.0",
    ],
  },
  {
    key: "dyn_seed_provider",
    default: "simple_provider",
    valid: [own("simple_provider"), own("florida_provider"), own("dns_provider"), own("file_provider")],
    invalid: ["florida_providerx", "florida", "''"],
    with: ["dyn_listen: 127.0.0.1:8101", "tokens: 1", "dyn_seed_file: /etc/dynomite/seeds.txt"],
  },
  {
    key: "dyn_seeds",
    valid: [
      ["10.0.0.2:8101:r2:dc1:0", "10.0.0.2:8101:r2:dc1:0"],
      ["no-such-host.invalid:8101:r2:dc1:0", "no-such-host.invalid:8101:r2:dc1:0"],
      ["'fe80::2:8101:r2:dc1:1,2'", "[fe80::2]:8101:r2:dc1:1,2"],
      ["10.0.0.2:8101:r2:dc1:0 second:8101", "10.0.0.2:8101:r2:dc1:0 second"],
      ["[a:1:r2:d:1, b:1:r2:d:2]", "a:1:r2:d:1 b:1:r2:d:2"],
    ],
    invalid: ["10.0.0.2:8101:r2:dc1", "10.0.0.2:0:r2:dc1:0", "10.0.0.2:8101::dc1:0", "10.0.0.2:8101:r2:dc1:x", "''"],
    with: ["dyn_listen: 127.0.0.1:8101", "tokens: 1"],
  },
  {
    key: "enable_gossip",
    default: "false",
    valid: [own("true"), own("false")],
    invalid: notBooleans,
    with: ["dyn_listen: 127.0.0.1:8101", "tokens: 1"],
  },
  {
    key: "gos_interval",
    default: "30000",
    valid: [["0", "30000"], own("100"), own("5000")],
    invalid: [...notIntegers],
  },
  { key: "gos_phi_threshold", default: "8", valid: [own("3"), own("12")], invalid: [...notIntegers, "2", "31"] },
  { key: "gos_forget_after", default: "259200000", valid: [own("0"), own("60000")], invalid: notIntegers },
  {
    key: "secure_server_option",
    default: "none",
    valid: [own("none"), own("rack"), own("datacenter"), own("all")],
    invalid: ["rackfoo", "''"],
  },
  { key: "pem_key_file", default: "conf/dynomite.pem", valid: [own("/etc/d.pem")], invalid: ["''", "[a, b]"] },
  { key: "recon_key_file", valid: [["conf/recon_key.pem", ""]], invalid: ["''"], notice: "no effect" },
  { key: "recon_iv_file", valid: [["conf/recon_iv.pem", ""]], invalid: ["''"], notice: "no effect" },
  ...["read_consistency", "write_consistency"].map((key) => ({
    key,
    default: "dc_quorum",
    valid: [
      own("dc_one"),
      ["DC_QUORUM", "dc_quorum"],
      ["Dc_Safe_Quorum", "dc_safe_quorum"],
      own("dc_each_safe_quorum"),
    ] as const,
    invalid: ["dc_quorumx", "dc", "quorum", "''", "1"],
  })),
  { key: "read_repairs_enabled", default: "false", valid: [own("true"), own("false")], invalid: notBooleans },
  {
    key: "hash",
    default: "murmur",
    valid: [
      "one_at_a_time",
      "md5",
      "crc16",
      "crc32",
      "crc32a",
      "fnv1_64",
      "fnv1a_64",
      "fnv1_32",
      "fnv1a_32",
      "hsieh",
      "murmur",
      "jenkins",
      "murmur3",
    ].map(own),
    invalid: ["murmur2", "md", "''"],
  },
  { key: "hash_tag", valid: [['"{}"', "{}"], ["'$$'", "$$"]], invalid: ['"{"', '"{}}"', "''", "é}"] },
  { key: "hash_tag_prefixes", valid: [["'rq:'", "rq:"], ["['rq:', resque]", "rq: resque"]], invalid: ["''"] },
  { key: "distribution", valid: [["ketama", ""], ["vnode", ""]], invalid: ["''"], notice: "no effect" },
  { key: "server_connections", valid: [["2", ""], ["0", ""], ["many", ""]], invalid: ["''"], notice: "no effect" },
  { key: "timeout", default: "5000", valid: [["0", "5000"], own("1"), own("2147483647")], invalid: [...notIntegers] },
  { key: "backlog", default: "512", valid: [["0", "512"], own("1"), own("65535")], invalid: [...notIntegers, "65536"] },
  { key: "client_connections", default: "10000", valid: [own("0"), own("1"), own("16384")], invalid: notIntegers },
  { key: "preconnect", default: "true", valid: [["False", "false"], ["TRUE", "true"]], invalid: notBooleans },
  { key: "auto_eject_hosts", default: "true", valid: [own("false"), own("true")], invalid: notBooleans },
  {
    key: "server_retry_timeout",
    default: "10000",
    valid: [["0", "10000"], own("1"), own("30000")],
    invalid: [...notIntegers],
  },
  { key: "server_failure_limit", default: "3", valid: [["0", "3"], own("1"), own("300")], invalid: [...notIntegers] },
  { key: "dyn_read_timeout", valid: [["10000", ""], ["0", ""]], invalid: notIntegers, notice: "no effect" },
  { key: "dyn_write_timeout", valid: [["10000", ""], ["0", ""]], invalid: notIntegers, notice: "no effect" },
  { key: "dyn_connections", valid: [["100", ""], ["0", ""]], invalid: notIntegers, notice: "no effect" },
  { key: "dyn_port", valid: [["8101", ""], ["0", ""]], invalid: notIntegers, notice: "no effect" },
  { key: "conn_msg_rate", default: "50000", valid: [own("0"), own("50000")], invalid: notIntegers },
  ...["datastore_connections", "local_peer_connections", "remote_peer_connections"].map((key) => ({
    key,
    default: "1",
    valid: [["0", "1"], own("1"), own("255")] as const,
    invalid: [...notIntegers, "256", "300"],
  })),
  {
    key: "mbuf_size",
    default: "16384",
    valid: [["0", "16384"], own("512"), own("512000")],
    invalid: [...notIntegers, "511", "513", "512016"],
  },
  {
    key: "max_msgs",
    valid: [["0", ""], ["100000", ""], ["1000000", ""]],
    invalid: [...notIntegers, "99999", "1000001"],
    notice: "no effect",
  },
];

/** Options of 2014 that the current C Dynomite no longer has. */
const of2014: readonly Row[] = [
  { key: "redis", valid: [["true", ""], ["false", ""]], invalid: notBooleans, notice: "use data_store" },
  { key: "dyn_secure_listen", valid: [["0.0.0.0:8103", ""]], invalid: notAddresses, notice: "no effect" },
];

/** Options that C Dynomite doesn't have. */
const ours: readonly Row[] = [
  {
    key: "announced_listen",
    valid: [own("10.0.0.1:6379"), own("redis.example:6379")],
    invalid: [...notAddresses, "/run/d.sock"],
  },
  {
    key: "announced_listen_tls",
    valid: [own("redis.example:6380")],
    invalid: [...notAddresses, "/run/d.sock"],
    with: [...withCertificate, "listen_tls: 127.0.0.1:8103"],
  },
  { key: "redis_cluster", valid: [own("true"), own("false")], invalid: ["maybe"] },
  {
    key: "redis_cluster_port_offset",
    valid: [own("0"), own("100")],
    invalid: ["-1", "65535", "x"],
    with: ["redis_cluster: true"],
  },
  { key: "script_private_copies", valid: [own("true"), own("false")], invalid: ["maybe"] },
  { key: "auto_keep_together", valid: [own("true"), own("false")], invalid: ["maybe"] },
  { key: "read_lease", valid: [own("true"), own("false")], invalid: ["maybe"] },
  { key: "atomic_commands", default: "true", valid: [own("true"), own("false")], invalid: ["maybe"] },
  { key: "strict_order", valid: [own("true"), own("false")], invalid: ["maybe"] },
  { key: "sentinel_port_offset", valid: [own("0"), own("20000")], invalid: ["-1", "65535"] },
  { key: "standalone_port", valid: [own("true"), own("false")], invalid: ["maybe"] },
  { key: "sentinel_spread", valid: [own("true"), own("false")], invalid: ["maybe"] },
  { key: "sentinel_masters", valid: [own("cache"), ["[cache, sessions]", "cache sessions"]], invalid: ["''"] },
  {
    key: "listen_tls",
    valid: [own("0.0.0.0:8103")],
    invalid: [...notAddresses, "/run/tls.sock"],
    with: withCertificate,
  },
  {
    key: "tls_cert_file",
    valid: [own("/etc/node.crt")],
    invalid: ["''"],
    with: ["tls_key_file: a.key", "listen_tls: 127.0.0.1:8103"],
  },
  {
    key: "tls_key_file",
    valid: [own("/etc/node.key")],
    invalid: ["''"],
    with: ["tls_cert_file: a.crt", "listen_tls: 127.0.0.1:8103"],
  },
  {
    key: "tls_client_ca_file",
    valid: [own("/etc/ca.crt")],
    invalid: ["''"],
    with: [...withCertificate, "listen_tls: 127.0.0.1:8103"],
  },
  {
    key: "tls_ca_file",
    valid: [own("/etc/ca.crt")],
    invalid: ["''"],
    with: [...withCertificate, "secure_server_option: all"],
  },
  { key: "allow_c_peers", default: "false", valid: [own("true"), own("false")], invalid: notBooleans },
  { key: "datastore_tls_ca_file", valid: [own("/etc/ca.crt")], invalid: ["''"] },
  {
    key: "stats_tls",
    default: "false",
    valid: [own("true"), own("false")],
    invalid: notBooleans,
    with: withCertificate,
  },
  { key: "datastore_user", valid: [own("node")], invalid: ["''"], with: ["datastore_password: x"] },
  { key: "datastore_password", valid: [own("secret"), ["'12'", "12"]], invalid: ["''"] },
  { key: "datastore_database", default: "0", valid: [own("0"), own("15")], invalid: notIntegers },
  { key: "databases", default: "auto", valid: [own("1"), own("1024")], invalid: [...notIntegers, "0", "1025"] },
  {
    key: "replication",
    default: "auto",
    valid: [own("auto"), own("leaderless"), own("ordered")],
    invalid: ["0", "''"],
  },
  {
    key: "primary_timeout",
    default: "1000",
    valid: [["100", "100"], ["60000", "60000"]],
    invalid: [...notIntegers, "99", "60001"],
  },
  {
    key: "watchdog_timeout",
    default: "auto",
    valid: [own("auto"), own("1000"), ["5m", "300000"]],
    invalid: [...notIntegers, "0", "999"],
  },
  { key: "enable_debug_command", default: "false", valid: [own("true"), own("false")], invalid: notBooleans },
  { key: "workers", default: "1", valid: [own("1")], invalid: ["0", "129", ...notIntegers] },
  {
    key: "data_store_sync",
    default: "full",
    valid: [own("full"), own("normal"), own("off")],
    invalid: ["0", "''"],
  },
  {
    key: "data_store_maxmemory",
    default: "0",
    valid: [own("0"), own("100mb"), ["2048", "2kb"]],
    invalid: ["-1", "2tb", "1025gb", "''", "auto"],
  },
  {
    key: "data_store_maxmemory_policy",
    default: "noeviction",
    valid: [own("allkeys-lru"), own("volatile-ttl")],
    invalid: ["lru", "''"],
  },
  {
    key: "max_request_bytes",
    default: "64mb",
    valid: [["1024", "1kb"], own("64mb"), ["16MB", "16mb"], ["1000000", "1000000"]],
    invalid: ["1023", "513mb", "64m", "-1", "''", "mb"],
  },
  { key: "max_item_bytes", default: "1mb", valid: [own("4mb")], invalid: ["1023", "513mb", "''"] },
  {
    key: "buffer_budget",
    default: "auto",
    valid: [own("64mb"), own("1gb"), own("auto"), ["AUTO", "auto"]],
    invalid: ["1mb", "0", "2tb", "''"],
  },
  { key: "max_client_pending", default: "4096", valid: [own("1"), own("1048576")], invalid: [...notIntegers, "0"] },
  { key: "coalesce_requests", valid: [own("true"), own("false")], invalid: ["maybe"] },
  { key: "client_idle_timeout", default: "0", valid: [own("0"), own("300000")], invalid: notIntegers },
  {
    key: "client_output_buffer_limit",
    default: "normal 64mb 16mb 60 pubsub 32mb 8mb 60",
    valid: [
      own("normal 0 0 0 pubsub 0 0 0"),
      ["PUBSUB  64MB 1000k 5", "normal 64mb 16mb 60 pubsub 64mb 1000000 5"],
    ],
    invalid: ["pubsub 32mb 8mb", "pubsub 32mb 8mb -1", "pubsub x 0 0", "slave 0 0 0", "32mb", "''"],
  },
  { key: "max_link_pending", default: "65536", valid: [own("1"), own("16777216")], invalid: [...notIntegers, "0"] },
  {
    key: "worker_tokens",
    with: ["enable_gossip: true", "dyn_listen: 127.0.0.1:8101", 'tokens: "5,7"'],
    valid: [['["5,7"]', "5,7"], ['"7,5"', "7,5"]],
    invalid: ["[5, 7]", '["5,5"]', "-1", "4294967296", "''"],
  },
  {
    key: "adopt_data",
    valid: [own("0123456789abcdef"), own("1234567890123456")],
    invalid: ["0123", "0123456789ABCDEFG", "true"],
  },
  {
    key: "start_state",
    default: "normal",
    valid: [own("normal"), own("standby"), own("writes_only")],
    invalid: ["resuming", "leaving", "''"],
  },
  { key: "max_held_writes", default: "1000000", valid: [own("1"), own("16777216")], invalid: [...notIntegers, "0"] },
  { key: "max_held_bytes", default: "256mb", valid: [own("1mb"), own("2gb")], invalid: ["1kb", "0", "2tb", "''"] },
  { key: "backlog_size", default: "0", valid: [own("1mb"), own("20gb")], invalid: ["-1", "2tb", "''"] },
  { key: "backlog_memory", default: "0", valid: [own("1mb"), own("20gb")], invalid: ["-1", "2tb", "''"] },
  { key: "copy_rate", default: "32mb", valid: [own("1kb"), own("2gb")], invalid: ["1023", "0", "2tb", "''"] },
  { key: "dyn_seed_file", valid: [own("/etc/dynomite/seeds.txt"), own("seeds.txt")], invalid: ["''", "[a, b]"] },
  { key: "aclfile", valid: [own("/etc/users.acl")], invalid: ["''", "[a, b]"] },
  { key: "requirepass", valid: [own("secret"), ["'0'", "0"]], invalid: ["''", "[a, b]"] },
  {
    key: "admin_token",
    valid: [own("c2VjcmV0=="), own("a-b.c_d~e+f/1")],
    invalid: ["''", "[a, b]", "'two words'", "ä"],
  },
  {
    key: "slowlog_log_slower_than",
    default: "10000",
    valid: [own("-1"), own("0"), own("2147483647")],
    invalid: ["-2", "2147483648", "1.5", "--1", "x", "''"],
  },
  {
    key: "hotkeys_sample_every",
    default: "256",
    valid: [own("0"), own("1000000")],
    invalid: [...notIntegers, "1000001"],
  },
  { key: "trace_sample_every", default: "0", valid: [own("1"), own("1000000")], invalid: [...notIntegers, "1000001"] },
  { key: "slowlog_max_len", default: "128", valid: [own("0"), own("1000000")], invalid: notIntegers },
  { key: "client_rate_limit", default: "0", valid: [own("0"), own("5000")], invalid: notIntegers },
  { key: "client_identity", default: "name", valid: [own("user"), own("address")], invalid: ["ip", "''"] },
  { key: "log_admin_commands", default: "false", valid: [own("true"), own("false")], invalid: notBooleans },
  {
    key: "host",
    valid: [["A.example", "a.example:8101"], ["fd00::1", "[fd00::1]:8101"], own("a:1")],
    invalid: ["a b", "a:0", "0.0.0.0"],
    with: ["insecure: true"],
  },
  {
    key: "join",
    valid: [["[a, b:1]", "a:8101,b:1"], ["a, b", "a:8101,b:8101"]],
    invalid: ["a,,b", "''"],
    with: ["insecure: true", "host: a", "secret: 0123456789abcdef"],
  },
  { key: "secret", valid: [own("0123456789abcdef")], invalid: ["short", "''"] },
  { key: "copies", default: "3", valid: [own("1"), own("7")], invalid: [...notIntegers, "0", "8"] },
  {
    key: "merge",
    valid: [["'session:'", "session:"], ["'session:, --db 1'", "session:,--db 1"], own("--all")],
    invalid: ["''", "session:*", "--db", "--any", "a,,b"],
    with: ["insecure: true", "host: a"],
  },
  { key: "spare", default: "false", valid: [own("true")], invalid: notBooleans },
  { key: "replace_after", default: "0", valid: [["30m", "1800000"]], invalid: notIntegers },
  { key: "hold_upgrade", default: "false", valid: [own("true")], invalid: notBooleans },
  { key: "new_cluster", default: "false", valid: [own("true")], invalid: notBooleans },
  { key: "lose_keys", default: "false", valid: [own("true")], invalid: notBooleans },
  { key: "insecure", default: "false", valid: [own("true")], invalid: notBooleans },
  { key: "log_format", default: "text", valid: [own("text"), own("json")], invalid: ["xml", "''"] },
];

const table = [...current, ...of2014, ...ours];

/** A file with the required options and the one of `row`. */
function fileWith(row: Row, text: string): string {
  const required = ["listen: 127.0.0.1:8102", "servers: 127.0.0.1:6379:1"].filter((line) => !line.startsWith(row.key));
  return ["dyn_o_mite:", ...[...required, ...(row.with ?? []), `${row.key}: ${text}`].map((line) => `  ${line}`), ""]
    .join("\n");
}

function valueIn(text: string, key: string): string {
  const [field, option] = findOption(key)!;
  const values = parseConf(text, "test.yml").conf as unknown as Record<string, unknown>;
  return formatField(option, values[field]).join(" ");
}

Deno.test("the table has one row for each option", () => {
  assertEquals(table.map((row) => row.key).toSorted(), optionRows.map(([, option]) => option.key).toSorted());
});

for (const row of table) {
  Deno.test(`parseConf() reads ${row.key}: its default, valid and invalid values`, () => {
    const option = findOption(row.key)![1];
    if (row.default !== undefined) {
      assertEquals(valueIn("p:\n  listen: 127.0.0.1:8102\n  servers: 127.0.0.1:6379:1\n", row.key), row.default);
    }
    for (const [text, value] of row.valid) {
      const written = fileWith(row, text);
      if (row.notice === undefined) {
        assertEquals(valueIn(written, row.key), value, written);
      } else {
        const notices = parseConf(written, "test.yml").notices.filter((line) => line.includes(`: ${row.key}: `));
        assertEquals(notices.length, 1, `${written}${notices.join("\n")}`);
        assertStringIncludes(notices[0]!, row.notice);
      }
    }
    for (const text of row.invalid) {
      const written = fileWith(row, text);
      const line = written.trimEnd().split("\n").length;
      let refusal: ConfError | undefined;
      try {
        parseConf(written, "test.yml");
      } catch (error) {
        if (!(error instanceof ConfError)) throw error;
        refusal = error;
      }
      assert(refusal !== undefined, `accepted: ${written}`);
      for (const problem of refusal.problems) {
        assertEquals([problem.line, problem.key], [line, row.key], written);
        assertStringIncludes(problem.text, "expected ");
        assertEquals(/, got "/.test(problem.text) && option.secret === true, false, problem.text);
      }
    }
  });
}

Deno.test("parseConf() reports all invalid values of a file at once, each with its line", () => {
  const bad = table.filter((row) => !["listen", "servers"].includes(row.key)).map((row) =>
    `${row.key}: ${row.invalid.at(-1)}`
  );
  const text = ["p:", "listen: 127.0.0.1", "servers: []", ...bad].map((line, at) => at === 0 ? line : `  ${line}`).join(
    "\n",
  );
  try {
    parseConf(text, "test.yml");
  } catch (error) {
    assert(error instanceof ConfError);
    assertEquals(error.problems.map(({ line }) => line), bad.concat("", "").map((_, at) => at + 2));
    return;
  }
  throw new Error("the file was accepted");
});
