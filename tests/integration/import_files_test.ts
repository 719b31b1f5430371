/** `dynomite import` of the files that real servers write. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { gzipSync } from "node:zlib";
import { Buffer } from "node:buffer";
import { CertificateFolder, TestAuthority } from "../support/certificates.ts";
import { freePort, ownCommand, runProgram, until } from "../support/program.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { type Args, encodeCommand, joined, RespClient } from "../support/resp_client.ts";
import { startCluster, startEmbeddedNode, startEngineNode } from "../support/test_node.ts";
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
import { assertTimeLeft } from "../support/time_left.ts";

const resp = (commands: readonly Args[]) => joined(commands.flatMap(encodeCommand));

testWith(["redis-server"], "dynomite import reads an RDB file", async (test) => {
  await using folder = new Folder();
  await using redis = await startRedis({ folder: folder.path, args: ["--maxmemory-policy", "allkeys-lfu"] });
  using source = await RespClient.connect(redis.port);
  await fill(source, [...samples, ["FUNCTION", "LOAD", LIBRARY], ["SAVE"]]);
  const data = await dataOf(source);
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  const stats = statsOf(node);

  await test.step("--dry-run writes nothing", async () => {
    const output = await folder.output("import", "dump.rdb", ...stats, "--dry-run");
    assertEquals(output, `would have imported ${SAMPLE_KEYS} keys, 1 library\n`);
    await assertData(client, {});
  });
  await test.step("a damaged or incomplete file is refused before anything is written", async () => {
    const bytes = await Deno.readFile(`${folder.path}/dump.rdb`);
    await Deno.writeFile(`${folder.path}/short`, bytes.subarray(0, -20));
    await Deno.writeFile(`${folder.path}/damaged`, bytes.with(-1, bytes.at(-1)! ^ 1));
    assertMatch(await folder.error("import", "short", ...stats), /short: the file is incomplete: it ends within/);
    assertMatch(
      await folder.error("import", "damaged", ...stats),
      /damaged: the file is damaged: its checksum is wrong/,
    );
    await assertData(client, {});
  });
  await test.step("--match and --db select keys", async () => {
    assertEquals(await folder.output("import", "dump.rdb", ...stats, "--match=te*", "--db=0"), "imported 2 keys\n");
    assertEquals(Object.keys(await dataOf(client)).sort(), ["0 temporary", "0 text"]);
  });
  await test.step("--on-conflict keep leaves keys as they are, and --verify names them", async () => {
    await fill(client, [["SET", "hash", "mine"], ["PEXPIREAT", "temporary", LATE + 1]]);
    const { code, stdout } = await folder.run("import", "dump.rdb", ...stats, "--on-conflict=keep", "--verify");
    assertEquals([code, ...stdout.trimEnd().split("\n").sort()], [
      1,
      '  "hash": different value',
      '  "temporary": different expiry time',
      `compared ${SAMPLE_KEYS} keys: 2 different`,
      `imported ${SAMPLE_KEYS - 3} keys, 1 library`,
      "kept 3 keys of the cluster",
    ]);
  });
  await test.step("by default keys are replaced; a folder stands for its file", async () => {
    const output = await folder.output("import", ".", ...stats, "--verify");
    assertEquals(output, `imported ${SAMPLE_KEYS} keys, 1 library\ncompared ${SAMPLE_KEYS} keys: no difference\n`);
    await assertData(client, data);
    assertEquals((await client.call("FCALL", "answer", 0)).text, "42");
    assertEquals(folder.names, ["damaged", "dump.rdb", "short"]);
  });
  await test.step("what the cluster can't take is named", async () => {
    await using small = await startEmbeddedNode({ databases: 2, maxRequestBytes: 100_000 });
    assertMatch(
      await folder.error("import", "dump.rdb", ...statsOf(small)),
      /database 3, and the cluster has 2 databases/,
    );
    const { code, stdout } = await folder.run("import", "dump.rdb", ...statsOf(small), "--db=0");
    assertEquals(code, 1);
    assertMatch(
      stdout,
      /^imported 16 keys\nnot imported: 1\n {2}"compressed": it has 1,200,010 bytes; max_request_bytes/,
    );
  });
  await test.step("it logs in, over TLS", async () => {
    await using certificates = new CertificateFolder();
    const files = certificates.write("node", await (await TestAuthority.create()).issue());
    const listenTls = { kind: "tcp", host: "127.0.0.1", port: freePort() } as const;
    await using secure = await startEmbeddedNode({ ...files, listenTls, requirepass: "secret" });
    const args = ["import", "dump.rdb", ...statsOf(secure), "--db=3", "--tls", `--ca-file=${files.authorities}`];
    assertMatch(await folder.error(...args), /requires the password[^]*--password-file/);
    await Deno.writeTextFile(`${folder.path}/password`, "secret\n");
    assertEquals(await folder.output(...args, "--password-file=password"), "imported 1 key\n");
  });
});

testWith(["redis-server"], "dynomite import resumes a file after it was killed", async () => {
  await using folder = new Folder();
  await using redis = await startRedis({ folder: folder.path });
  using source = await RespClient.connect(redis.port);
  const keys = 5000;
  await fill(source, [["MSET", ...Array.from({ length: 2 * keys }, (_, i) => i)], ["SAVE"]]);
  await using node = await startEmbeddedNode();
  await using first = folder.start("import", "dump.rdb", ...statsOf(node), "--max-rate=30");
  await first.until("it has saved its progress", () => /"fileKeys":[1-9]/.test(folder.state));
  assertMatch(await folder.error("import", "dump.rdb", ...statsOf(node)), /the same import is running/);
  await first.stop("SIGKILL");
  const done = JSON.parse(folder.state).fileKeys;
  const { code, stdout, stderr } = await folder.run("import", "dump.rdb", ...statsOf(node), "--verify");
  assertEquals(code, 0, stderr);
  assertStringIncludes(stderr, "resuming after");
  assertEquals(stdout.replaceAll(",", ""), `imported ${keys - done} keys\ncompared ${keys} keys: no difference\n`);
});

testWith(["redis-server"], "dynomite import writes large collections in parts", async () => {
  await using folder = new Folder();
  await using redis = await startRedis({ folder: folder.path, args: ["--rdbcompression", "no"] });
  using source = await RespClient.connect(redis.port);
  const values = Array.from({ length: 600 }, (_, i) => String(i).padEnd(1000, "x"));
  await fill(source, [
    ["SELECT", 3],
    ["RPUSH", "list", ...values, 7],
    ["PEXPIREAT", "list", LATE],
    ["SELECT", 0],
    ["SADD", "{tagged}set", ...values],
    ["SADD", "odd}set", ...values],
    ["HSET", "hash", ...values],
    ["ZADD", "scores", "-inf", "a", 1e21, "b", ...values.flatMap((value, i) => [i / 7, value])],
    ...values.map((value, i) => ["XADD", "stream", `${i}-1`, "f", value]),
    ["XGROUP", "CREATE", "stream", "group", 0],
    ["XREADGROUP", "GROUP", "group", "worker", "COUNT", 3, "STREAMS", "stream", ">"],
    ["XDEL", "stream", "1-1", "599-1"],
    ["SAVE"],
  ]);
  await using stack = new AsyncDisposableStack();
  const nodes = await startCluster(
    [2 ** 30, 3 * 2 ** 30].map((token) => ({ rack: "r1", tokens: [token], settings: { hashTag: "{}" } })),
  );
  for (const node of nodes) stack.use(node);
  using client = await RespClient.connect(nodes[0]!.port);
  await client.call("SET", "hash", "mine");
  const run = (...flags: string[]) => folder.run("import", "dump.rdb", ...statsOf(nodes[0]!), ...flags);
  assertStringIncludes((await run("--on-conflict=keep")).stdout, "imported 5 keys\nkept 1 key");
  assertEquals((await client.call("GET", "hash")).text, "mine");
  const { code, stderr } = await run();
  assertEquals([code, stderr.match(/\S+(?= in one piece)/g)], [0, ['"odd}set"']], stderr);
  await assertData(client, await dataOf(source));
  const [ours, theirs] = await Array.fromAsync([client, source], (each) => each.call("XINFO", "STREAM", "stream"));
  assertEquals(ours!.items!.slice(6, 14), theirs!.items!.slice(6, 14));
});

testWith(["redis-server-8.8"], "dynomite import writes large arrays and expiring hashes in parts", async () => {
  await using folder = new Folder();
  const args = ["--rdbcompression", "no"];
  await using redis = await startRedis({ program: "redis-server-8.8", folder: folder.path, args });
  using source = await RespClient.connect(redis.port);
  const pairs = Array.from({ length: 600 }, (_, i) => [3 * i, String(i).padEnd(1000, "x")] as const);
  const fields = pairs.map(([field]) => field);
  await fill(source, [
    ["ARMSET", "array", ...pairs.flat()],
    ["ARSEEK", "array", 77],
    ["HSET", "hash", ...pairs.flat()],
    ...fields.slice(100).map((field) => ["HPEXPIREAT", "hash", LATE + field, "FIELDS", 1, field]),
    ["SAVE"],
  ]);
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  const { code, stderr } = await folder.run("import", "dump.rdb", ...statsOf(node));
  assertEquals([code, stderr.includes("in one piece")], [0, false], stderr);
  assertMatch((await client.call("INFO", "commandstats")).text, /cmdstat_rename:calls=2,/);
  const reads = [
    ["DBSIZE"],
    ["ARSCAN", "array", 0, 9999],
    ["ARNEXT", "array"],
    ["HMGET", "hash", ...fields],
    ["HPEXPIRETIME", "hash", "FIELDS", fields.length, ...fields],
    ["TTL", "hash"],
  ];
  assertEquals(await client.pipeline(reads), await source.pipeline(reads));
});

testWith(["redis-server"], "dynomite import reads append-only files and commands", async (test) => {
  await using folder = new Folder();
  await using stack = new AsyncDisposableStack();
  const nodes = await startCluster(
    [2 ** 30, 3 * 2 ** 30].map((token) => ({ rack: "r1", tokens: [token], settings: {} })),
  );
  for (const node of nodes) stack.use(node);
  using client = await RespClient.connect(nodes[0]!.port);
  const stats = statsOf(nodes[0]!);

  await test.step("a folder with a base, and commands that combine the keys of several nodes", async () => {
    await using redis = await startRedis({ folder: folder.path, args: ["--appendonly", "yes"] });
    using source = await RespClient.connect(redis.port);
    await fill(source, [...samples, ["BGREWRITEAOF"]]);
    await until("the base is written", async () => {
      return /aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0/.test(
        (await source.call("INFO", "persistence")).text,
      );
    });
    await fill(source, [
      ...Array.from({ length: 8 }, (_, i) => ["RENAME", i === 0 ? "number" : `n${i}`, `n${i + 1}`]),
      ["INCR", "n8"],
      ["SUNIONSTORE", "union", "set", "numbers"],
      ["DEL", "hash"],
      ["MULTI"],
      ["RPUSH", "list", "last"],
      ["XADD", "stream", "*", "d", 4],
      ["EXEC"],
      ["SET", "later", "value", "EX", 100_000],
    ]);
    const data = await dataOf(source);
    await redis.stop();
    const name = [...Deno.readDirSync(`${folder.path}/appendonlydir`)].map(({ name }) => name)
      .filter((name) => name.endsWith(".incr.aof")).sort().at(-1);
    const unfinished = resp([["MULTI"], ["DEL", "text"], ["DEL", "set"]]).subarray(0, -3);
    await Deno.writeFile(`${folder.path}/appendonlydir/${name}`, unfinished, { append: true });
    const { code, stdout, stderr } = await folder.run("import", "appendonlydir", ...stats, "--verify");
    assertEquals(code, 2, stdout + stderr);
    assertMatch(
      stderr,
      new RegExp(`ends within the command or transaction at byte \\d+; skipped its ${unfinished.length} bytes`),
    );
    await assertData(client, data);
  });
  await test.step("a key whose expiry time was extended in time stays", async () => {
    await fill(client, [["FLUSHALL"]]);
    const commands = [["SADD", "a", 1], ["PEXPIREAT", "a", 1000], ["SADD", "a", 2], ["PEXPIREAT", "a", LATE]];
    await Deno.writeFile(`${folder.path}/old.aof`, resp([...commands, ["SET", "b", 1, "PXAT", 1000], ["INCR", "b"]]));
    assertEquals(await folder.output("import", "old.aof", ...stats), "imported 1 key\nskipped 1 expired key\n");
    await assertData(client, { "0 a": `set ${LATE} 1,2` });
  });
  await test.step("inline commands with relative times", async () => {
    await Deno.writeTextFile(`${folder.path}/pipe`, 'SET "two words" "\\x00"\r\n\nSETEX short 1000 value\n');
    assertEquals(await folder.output("import", "pipe", ...stats), "imported 2 keys\n");
    assertEquals((await client.call("GET", "two words")).text, "\0");
    const ttl = Number((await client.call("TTL", "short")).text);
    assert(ttl > 500 && ttl <= 1000, `${ttl}`);
  });
  await test.step("a command that fails is named, and nothing is written", async () => {
    await Deno.writeTextFile(`${folder.path}/bad`, "SET new 1\nLPUSH new 1\n");
    assertMatch(await folder.error("import", "bad", ...stats), /bad, line 2, byte 10: "LPUSH" failed: WRONGTYPE/);
    assertEquals((await client.call("EXISTS", "new")).text, "0");
  });
});

testWith(
  ["redis-server-8.8", "valkey-server"],
  "dynomite import takes the types of Redis 8 as far as the datastore has them",
  async () => {
    await using folder = new Folder();
    await using redis = await startRedis({ program: "redis-server-8.8", folder: folder.path });
    using source = await RespClient.connect(redis.port);
    await fill(source, [
      ["HSET", "hash", "a", 1, "b", 2],
      ["HPEXPIREAT", "hash", LATE, "FIELDS", 1, "a"],
      ["ARSET", "array", 5, "text", 12, 1.5, "x".repeat(30)],
      ["VADD", "vectors", "VALUES", 2, 1, 2, "point"],
      ["SAVE"],
    ]);
    const importInto = async (program: string) => {
      await using server = await startRedis({ program });
      await using node = await startEngineNode(server);
      using client = await RespClient.connect(node.port);
      const timeOfField = async () => (await client.call("HPEXPIRETIME", "hash", "FIELDS", 1, "a")).items?.[0]?.text;
      await until("the node knows the commands of its server", async () => await timeOfField() === "-2");
      const { stdout } = await folder.run("import", "dump.rdb", ...statsOf(node));
      assertEquals(await timeOfField(), String(LATE), stdout);
      return stdout;
    };
    assertEquals(await importInto("redis-server-8.8"), "imported 3 keys\n");
    const output = await importInto("valkey-server");
    assertStringIncludes(output, "imported 1 key\nnot imported: 2\n");
    assertStringIncludes(output, '"array": arrays need Redis 8.8');
    assertStringIncludes(output, '"vectors": the datastore lacks the module');
    await using oldServer = await startRedis({ program: "redis-server" });
    await using oldNode = await startEngineNode(oldServer);
    const { code, stdout } = await folder.run("import", "dump.rdb", ...statsOf(oldNode), "--match=hash");
    assertMatch(`${code} ${stdout}`, /^2 .*no hash field expiry: .* 1 key/s);

    // The embedded engine gets the times from an RDB file, from its own backup, and from commands.
    await using node = await startEmbeddedNode();
    using client = await RespClient.connect(node.port);
    const times = async () =>
      (await client.call("HPEXPIRETIME", "hash", "FIELDS", 2, "a", "b")).items!.map(({ text }) => +text);
    await folder.output("import", "dump.rdb", ...statsOf(node), "--match=[ah]*");
    assertEquals(await times(), [LATE, -1]);
    await folder.output("backup", "own.rdb", ...statsOf(node));
    await client.call("FLUSHALL");
    await folder.output("import", "own.rdb", ...statsOf(node));
    assertEquals(await times(), [LATE, -1]);
    const elements = (await client.call("ARGETRANGE", "array", 5, 8)).items!.map(({ text }) => text);
    assertEquals(elements, ["text", "12", "1.5", "x".repeat(30)]);
    await Deno.writeTextFile(
      `${folder.path}/commands`,
      `HSETEX hash PXAT ${LATE} FIELDS 2 a 1 b 2\nHEXPIRE hash 100 FIELDS 1 b\n`,
    );
    const since = Date.now();
    await folder.output("import", "commands", ...statsOf(node));
    const [first, second] = await times();
    assertEquals(first, LATE);
    assertTimeLeft(second! - Date.now(), 100_000, since);
  },
);

Deno.test("dynomite import reads files as people save them", async (test) => {
  await using folder = new Folder();
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  const stats = statsOf(node);
  const long = "x".repeat(3_000_000);
  const text = `SET a \u00e4\r\nSET b ${long}\r\nSET c 3`;
  const takeValues = async () => {
    const [a, length, c] = await client.pipeline([["GET", "a"], ["STRLEN", "b"], ["GET", "c"], ["FLUSHALL"]]);
    assertEquals([a!.text, +length!.text, c!.text], ["\xc3\xa4", long.length, "3"]);
  };
  const forms = {
    "with a long line, and no last line break": Buffer.from(text),
    "with a byte order mark": Buffer.from(`\ufeff${text}`),
    "in UTF-16, big-endian": Buffer.from(`\ufeff${text}`, "utf16le").swap16(),
    "in UTF-16 and gzip": gzipSync(Buffer.from(`\ufeff${text}`, "utf16le")),
    "in two members of gzip": Buffer.concat([gzipSync(text.slice(0, 20)), gzipSync(text.slice(20))]),
  };
  for (const [name, bytes] of Object.entries(forms)) {
    await test.step(name, async () => {
      await Deno.writeFile(`${folder.path}/file`, bytes);
      await folder.output("import", "file", ...stats);
      await takeValues();
      assertEquals(folder.names, ["file"]);
    });
  }
  await test.step("a compressed backup from standard input, and an incomplete one not at all", async () => {
    await folder.output("import", "file", ...stats);
    await folder.output("backup", "file", ...stats);
    await takeValues();
    const bytes = gzipSync(await Deno.readFile(`${folder.path}/file`));
    await Deno.writeFile(`${folder.path}/file`, bytes);
    const program = ["sh", "-c", 'cat file | "$@"', "sh", ...ownCommand];
    assertMatch(
      (await runProgram(["restore", "-", ...stats], folder.path, { program })).stdout,
      /\nrestored 3 keys\n$/,
    );
    await takeValues();
    await Deno.writeFile(`${folder.path}/file`, gzipSync(text).subarray(0, -20));
    assertMatch(await folder.error("import", "file", ...stats), /file: can't decompress it with gzip/);
    assertEquals([folder.names, (await client.call("DBSIZE")).text], [["file"], "0"]);
  });
  await test.step("UTF-16 without its byte order mark is refused", async () => {
    for (const bytes of [Buffer.from(text, "utf16le"), gzipSync(Buffer.from(text, "utf16le").swap16())]) {
      await Deno.writeFile(`${folder.path}/file`, bytes);
      assertMatch(
        await folder.error("import", "file", ...stats),
        /file begins like UTF-16, but has no byte order mark/,
      );
    }
  });
  await test.step("XADD with IDMP and an ID, as Redis logs it", async () => {
    await Deno.writeTextFile(
      `${folder.path}/file`,
      [0, 1].map((i) => `XADD x IDMP p once ${LATE}-${i} f 1\n`).join(""),
    );
    await folder.output("import", "file", ...stats);
    assertEquals((await client.call("XLEN", "x")).text, "2");
  });
  await test.step("a stream of version 9 whose stored length is wrong", async () => {
    await fill(client, [["XADD", "s", "1-1", "f", 1], ["XADD", "s", "2-1", "f", 1]]);
    // Without its type, the length, three IDs, two counts and the footer.
    const nodes = (await client.call("DUMP", "s")).text.slice(1, -19);
    const file = `REDIS0009\x0f\x03old${nodes}\x05\x02\x01\x00\xff${"\0".repeat(8)}`;
    await Deno.writeFile(`${folder.path}/file`, Buffer.from(file, "latin1"));
    const { code, stdout, stderr } = await folder.run("import", "file", ...stats, "--verify");
    assertMatch(`${code} ${stderr}${stdout}`, /^0 .*"old" has the stored length 5; using its true one, 2/);
    assertEquals((await client.call("XLEN", "old")).text, "2");
  });
});
