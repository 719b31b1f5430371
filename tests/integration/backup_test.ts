/** `dynomite backup` and `dynomite restore` with real processes. */
import { assertEquals, assertMatch } from "@std/assert";
import { NameList } from "../../conf/transfer/backup_sources.ts";
import { decode, encode } from "../../core/lib/bytes.ts";
import { CertificateFolder, TestAuthority } from "../support/certificates.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import type { RealCluster } from "../support/cluster/real_cluster.ts";
import { freePort, Program } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, REDIS_7_0, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode, startEngineNode } from "../support/test_node.ts";
import {
  assertData,
  dataOf,
  fill,
  Folder,
  LATE,
  LIBRARY,
  SAMPLE_KEYS,
  samples,
  statsOf,
} from "../support/transfers.ts";

const statsOfFirst = ({ nodes: [node] }: RealCluster) => statsOf({ statsUrl: `${node!.host}:${node!.statsPort}` });

testWith(
  ["redis-server", LOOPBACK_ADDRESSES],
  "a backup of three racks restores into one node, two racks and Redis",
  async (test) => {
    await using folder = new Folder();
    await using source = await startRedis({ folder: folder.path, args: ["--dbfilename", "source.rdb"] });
    using sourceClient = await RespClient.connect(source.port);
    await fill(sourceClient, [...samples, ["FUNCTION", "LOAD", LIBRARY], ["SAVE"]]);
    const data = await dataOf(sourceClient);
    await using first = await startRedis();
    await using cluster = await startConfiguredCluster([
      { rack: "r1", tokens: [0], redisPort: first.port },
      { rack: "r2", tokens: [0] },
      { rack: "r3", tokens: [0] },
    ]);
    const stats = statsOfFirst(cluster);
    await folder.output("import", "source.rdb", ...stats);
    const saved = `saved ${SAMPLE_KEYS} keys to dump.rdb\n`;
    assertEquals(await folder.output("backup", "dump.rdb", ...stats), saved);

    await test.step("an interrupted backup leaves the last one, and can't be restored", async () => {
      const before = await Deno.readFile(`${folder.path}/dump.rdb`);
      await using backup = folder.start("backup", "dump.rdb", ...stats, "--max-rate=1");
      await backup.until("it has written keys", () => {
        return folder.names.includes("dump.rdb.partial") && Deno.statSync(`${folder.path}/dump.rdb.partial`).size > 0;
      });
      await backup.stop("SIGKILL");
      assertEquals(await Deno.readFile(`${folder.path}/dump.rdb`), before);
      assertMatch(await folder.error("restore", "dump.rdb.partial", ...stats, "--on-conflict=keep"), /is incomplete/);
    });
    await test.step("a backup works while a node is down, and removes what an interrupted one has left", async () => {
      await cluster.node(2).crash();
      assertEquals(await folder.output("backup", "dump.rdb", ...stats), saved);
      assertEquals(folder.names, ["dump.rdb", "source.rdb"]);
    });
    await test.step("Redis 7.0 opens it", async () => {
      await using redis = await startRedis({ ...REDIS_7_0, folder: folder.path });
      using client = await RespClient.connect(redis.port);
      await assertData(client, data);
      assertEquals((await client.call("FCALL", "answer", 0)).text, "42");
    });
    await test.step("one node restores it, and then needs --on-conflict", async () => {
      await using node = await startEmbeddedNode();
      using client = await RespClient.connect(node.port);
      assertEquals((await folder.output("restore", "dump.rdb", ...statsOf(node))).split("\n").slice(1), [
        `the backup has ${SAMPLE_KEYS} keys; in the cluster: 0 changed, ${SAMPLE_KEYS} missing, 0 extra`,
        `restored ${SAMPLE_KEYS} keys, 1 library`,
        "",
      ]);
      await assertData(client, data);
      assertMatch(
        await folder.error("restore", "dump.rdb", ...statsOf(node)),
        /the cluster has 18 keys; add --on-conflict/,
      );
    });
    await test.step("two racks restore it, one of which has two nodes", async () => {
      await using other = await startConfiguredCluster([
        { rack: "r1", tokens: [2 ** 30] },
        { rack: "r1", tokens: [3 * 2 ** 30] },
        { rack: "r2", tokens: [0] },
      ]);
      await folder.output("restore", "dump.rdb", ...statsOfFirst(other), "--verify");
      for (const index of [0, 2]) {
        using client = await other.node(index).connect();
        await assertData(client, data);
      }
    });
  },
);

Deno.test("NameList yields each name once, however often SCAN has returned it", async () => {
  await using folder = new Folder();
  const list = new NameList(`${folder.path}/names`, 1_000_000);
  const names = Array.from({ length: 100 }, (_, i) => "k".repeat(i));
  for (const _ of [1, 2]) {
    list.add(names.map(encode));
    list.flush();
  }
  assertEquals([...list.groups()].flat().map((name) => decode(name)).sort(), names);
  assertEquals(folder.names.length, 5);
});

Deno.test("a backup keeps the former ones that --keep asks for, and one that has far more keys", async () => {
  await using folder = new Folder();
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  for (const key of ["a", "b", "c"]) {
    await client.call("SET", key, 1);
    await folder.output("backup", "b.rdb", ...statsOf(node), "--keep=2");
  }
  await client.call("FLUSHALL");
  const { stderr } = await folder.run("backup", "b.rdb", ...statsOf(node));
  const kept = /has 3 keys, far more than this one, so it is kept as (\S+)/.exec(stderr)![1]!;
  assertEquals(folder.names, ["b.rdb", "b.rdb.1", kept]);
  assertEquals(await folder.output("import", "b.rdb.1", ...statsOf(node)), "imported 2 keys\n");
  assertEquals(await folder.output("import", kept, ...statsOf(node)), "imported 3 keys\n");
});

testWith(["valkey-server"], "fields that expire get into Valkey by a backup, and out of it by snapshots", async () => {
  await using folder = new Folder();
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  await fill(client, [["HSETEX", "h", "PXAT", LATE, "FIELDS", 1, "f", 1]]);
  await folder.output("backup", "dump.rdb", ...statsOf(node), "--for-valkey");
  await client.call("FLUSHALL");
  const args = ["--repl-diskless-sync-delay", "0"];
  await using valkey = await startRedis({ program: "valkey-server", folder: folder.path, args });
  assertMatch(await folder.output("import", `redis://127.0.0.1:${valkey.port}`, ...statsOf(node), "--once"), /PSYNC/);
  assertEquals((await client.call("HPEXPIRETIME", "h", "FIELDS", 1, "f")).items![0]!.text, String(LATE));
  await using front = await startEngineNode(valkey);
  const { stdout, stderr } = await folder.run("backup", "b.rdb", ...statsOf(front));
  assertEquals([stdout, stderr.includes("one by one")], ["saved 1 key to b.rdb\n", false]);
});

Deno.test("backup and restore work where the only port wants a client certificate", async () => {
  await using folder = new Folder();
  await using certificates = new CertificateFolder();
  const { tlsCertFile, tlsKeyFile, authorities } = certificates.write(
    "node",
    await (await TestAuthority.create()).issue(),
  );
  const stats = `127.0.0.1:${freePort()}`;
  const options = {
    listen_tls: `127.0.0.1:${freePort()}`,
    stats_listen: stats,
    servers: "embedded",
    tls_cert_file: tlsCertFile,
    tls_key_file: tlsKeyFile,
    tls_client_ca_file: authorities,
    admin_token: "the-token-of-this-test",
  };
  const lines = Object.entries(options).map(([key, value]) => `  ${key}: ${value}\n`);
  await Deno.writeTextFile(`${folder.path}/node.yml`, `dyn_o_mite:\n${lines.join("")}`);
  await using _ = await Program.start(["-c", "node.yml"], folder.path);
  await folder.output("backup", "b.rdb", "-c", "node.yml", "--timeout=60000");
  const restore = ["restore", "b.rdb", ...statsOf({ statsUrl: stats }), "--tls", "--ca-file", authorities];
  restore.push("--token", options.admin_token);
  assertMatch(await folder.error(...restore), /--cert-file/);
  await folder.output(...restore, "--cert-file", tlsCertFile, "--key-file", tlsKeyFile);
});
