import { assertEquals, assertMatch } from "@std/assert";
import { parseConf } from "../../../../../conf/options/parse.ts";
import type { Conf } from "../../../../../conf/options/schema.ts";
import { findShortcomings, type Platform } from "../../../../../conf/setup/process/platform.ts";
import { PINNED_DENO } from "../../../../../core/system/pinned_deno.ts";

const { conf } = parseConf('dyn_o_mite:\n  listen: 0.0.0.0:8102\n  servers: ["embedded:/data/node.db"]\n', "test.yml");
const complete: Platform = {
  denoVersion: PINNED_DENO,
  lacksSystemFiles: false,
  dropSeconds: 600,
  descriptorLimit: 65_536,
  addresses: ["127.0.0.1", "10.0.0.1", "fd00::1"],
  detectsCrash: (folder) => folder === "/data",
};
const find = (platform: Partial<Platform>, changes: Partial<Conf> = {}) =>
  findShortcomings({ ...conf, enableGossip: true, ...changes }, { ...complete, ...platform }).join("\n");

Deno.test("findShortcomings() has one line for each thing that the machine lacks", () => {
  assertMatch(find({ denoVersion: "2.8.3" }), /^Deno 2.8.3 is untested.*$/);
  assertMatch(find({ lacksSystemFiles: true }), /^can't read .*$/);
  assertMatch(
    find({ detectsCrash: () => false }, { dataStoreSync: "normal" }),
    /^after a crash.*data_store_sync: full.*$/,
  );
  assertMatch(find({ descriptorLimit: 1024 }), /^the limit of 1024 open files .* about 928 clients, .* is 10000; .*$/);
  assertMatch(find({ dropSeconds: 7875 }), /^a vanished client stays connected for 131 minutes.*$/);
  assertMatch(find({ dropSeconds: undefined }), /^a vanished client .* two hours$/);
  assertMatch(find({ addresses: ["127.0.0.1", "169.254.172.2", "fd00::1"] }), /^listen, stats_listen: .* use \[::\]$/);
});

Deno.test("findShortcomings() omits what the configuration doesn't need", () => {
  assertEquals(find({}), "");
  assertEquals(find({ descriptorLimit: undefined }), "");
  assertEquals(find({ descriptorLimit: 1024 }, { clientConnections: 928 }), "");
  assertEquals(find({ descriptorLimit: 4096 }, { workers: 3 }), "");
  assertEquals(find({ detectsCrash: () => false }), "");
  assertEquals(find({ detectsCrash: () => false }, { dataStoreSync: "normal", enableGossip: false }), "");
  assertEquals(find({ dropSeconds: 7875 }, { listen: { kind: "tcp", host: "127.0.0.1", port: 1 } }), "");
  assertEquals(find({ addresses: ["127.0.0.1", "::1", "fe80::1"] }), "");
});
