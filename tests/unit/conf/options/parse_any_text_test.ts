/** parseConf() with generated configurations. */
import { assert, assertEquals, assertThrows } from "@std/assert";
import fc from "../../../support/properties.ts";
import { parseConf } from "../../../../conf/options/parse.ts";
import { formatField } from "../../../../conf/options/describe.ts";
import { optionRows } from "../../../../conf/options/schema.ts";
import { ConfError } from "../../../../conf/options/conf_error.ts";

const read = (text: string) => parseConf(text, "test.yml").conf;

Deno.test("parseConf() throws only ConfError, for any text", async () => {
  const keys = optionRows.map(([, option]) => option.key);
  const scalar = fc.oneof(
    fc.constantFrom(
      "true",
      "0",
      "-1",
      "~",
      "''",
      "*a",
      "&a x",
      "!!int 3",
      "|",
      ">-",
      "[",
      "{}",
      "1,2",
      "a:1:1",
      "embedded",
      "64mb",
    ),
    fc.string(),
    fc.string({ unit: "binary" }),
  );
  const line = fc.tuple(
    fc.constantFrom("", " ", "  ", "  - ", "    ", "\t"),
    fc.oneof(fc.constantFrom(...keys), fc.string()),
    scalar,
  )
    .map(([indent, key, value]) => `${indent}${key}: ${value}`);
  const text = fc.oneof(
    fc.string({ unit: "binary", maxLength: 200 }),
    fc.array(fc.oneof(line, scalar), { maxLength: 12 }).map((lines) => `dyn_o_mite:\n${lines.join("\n")}`),
  );
  await fc.assert(
    fc.property(text, (written) => {
      try {
        parseConf(written, "test.yml");
      } catch (error) {
        if (!(error instanceof ConfError)) throw error;
        assert(error.problems.length > 0);
      }
    }),
    { numRuns: 2000 },
  );
});

/** Values for each option that are valid together with any of the others. */
const port = fc.integer({ min: 20000, max: 60000 });
const host = fc.constantFrom("10.1.1.1", "node.example", "::1", "fe80::7");
const name = fc.stringMatching(/^[a-z][a-z0-9_-]{0,8}$/);
const token = fc.integer({ min: 0, max: 4294967295 });
const addressAt = (address: string, at: number) => address.includes(":") ? `[${address}]:${at}` : `${address}:${at}`;
const fields = fc.record({
  listen: port.map((at) => addressAt("127.0.0.2", at)),
  dyn_listen: port.map((at) => addressAt("127.0.0.3", at)),
  stats_listen: port.map((at) => addressAt("127.0.0.4", at)),
  servers: fc.oneof(
    fc.tuple(host, port, name).map(([address, at, label]) => `${addressAt(address, at)}:1 ${label}`),
    fc.constantFrom("embedded", "embedded:/tmp/a.db", "/run/redis.sock:1"),
  ),
  data_store: fc.constantFrom("0", "1", "redis", "memcached"),
  rack: name,
  datacenter: name,
  tokens: fc.uniqueArray(token, { minLength: 1, maxLength: 5 }).map(String),
  dyn_seeds: fc.uniqueArray(
    fc.tuple(host, port, name, token),
    { maxLength: 4, selector: ([address, at, , place]) => `${address}:${at}:${place}` },
  ).map((seeds) =>
    seeds.map(([address, at, label, place], index) => `${addressAt(address, at)}:rack${index}:far:${place} ${label}`)
  ),
  hash: fc.constantFrom("murmur", "md5", "crc32a"),
  hash_tag: fc.constantFrom("{}", "[]", "::", "##"),
  read_consistency: fc.constantFrom("dc_one", "DC_QUORUM", "Dc_Safe_Quorum", "dc_each_safe_quorum"),
  timeout: fc.integer({ min: 1, max: 2147483647 }).map(String),
  preconnect: fc.boolean().map(String),
  max_request_bytes: fc.integer({ min: 1024, max: 256 * 1024 ** 2 }).map(String),
  client_connections: fc.nat().map(String),
  log_format: fc.constantFrom("text", "json"),
}, { requiredKeys: ["listen", "dyn_listen", "servers", "tokens"] });

Deno.test("parseConf() reads back what formatField() writes", async () => {
  await fc.assert(fc.property(fields, fc.boolean(), (written, flow) => {
    // Two seeds with one address are an error.
    const seeds = (written.dyn_seeds ?? []).map((seed) => seed.split(":rack")[0]);
    fc.pre(new Set(seeds).size === seeds.length);
    const entry = ([key, value]: [string, unknown]) => `${key}: ${JSON.stringify(value)}`;
    const entries = Object.entries(written).map(entry);
    const text = flow ? `p: {${entries.join(",\n  ")}}` : `p:\n${entries.map((line) => `  ${line}\n`).join("")}`;
    // What is written back names `replication`.
    const conf = read(text);
    const values = conf as unknown as Record<string, unknown>;
    const again = optionRows.flatMap(([field, option]) => {
      const texts = option.notice === undefined ? formatField(option, values[field]) : [];
      return texts.length === 0 ? [] : [entry([option.key, option.shape === "list" ? texts : texts[0]])];
    });
    assertEquals(read(`p:\n${again.map((line) => `  ${line}\n`).join("")}`), conf);
  }));
});

Deno.test("parseConf() checks the rules between options after `adjust`", () => {
  const onPort = (statsPort: number) => () =>
    parseConf(
      "dyn_o_mite:\n  listen: 127.0.0.1:8102\n  servers: [embedded]\n",
      "test.yml",
      (values) => ({ ...values, statsListen: { kind: "tcp", host: "127.0.0.1", port: statsPort } }),
    );
  assertEquals(onPort(9999)().conf.statsListen, { kind: "tcp", host: "127.0.0.1", port: 9999 });
  assertThrows(onPort(8102), ConfError, "overlaps listen");
});
