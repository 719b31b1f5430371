/** Encrypted single backups and archives, and their agreement with the program `age`. */
import { randomBytes } from "node:crypto";
import { gunzipSync } from "node:zlib";
import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes, assertThrows } from "@std/assert";
import { generateHybridIdentity, generateX25519Identity, identityToRecipient } from "age-encryption";
import { Identities, Recipients } from "../../core/backup/age.ts";
import { EncryptedStore, parseName } from "../../core/backup/archive/encrypted_store.ts";
import { BadObject, pack, readObject, summarize, unpack, writeRecord } from "../../core/backup/archive/format.ts";
import { OpenSegment } from "../../core/backup/archive/open_segment.ts";
import { Outbox } from "../../core/backup/archive/outbox.ts";
import { FolderStore } from "../../core/backup/stores/folder_store.ts";
import { ByteWriter, decode, encode } from "../../core/lib/bytes.ts";
import formerOutbox from "../fixtures/backup_outbox.json" with { type: "json" };
import stored from "../fixtures/encrypted_objects.json" with { type: "json" };
import { MemoryBucket } from "../support/memory_bucket.ts";
import { ownCommand, runProgram } from "../support/program.ts";
import { testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode } from "../support/test_node.ts";
import { until } from "../support/until.ts";
import { assertData, dataOf, fill, Folder, samples, statsOf, untilStored } from "../support/transfers.ts";

/** Writes the private key to a file, and returns the public one. */
async function makeKey({ path }: Folder, name: string, generate = generateX25519Identity): Promise<string> {
  const identity = await generate();
  await Deno.writeTextFile(`${path}/${name}`, `# a comment\n${identity}\n`);
  return await identityToRecipient(identity);
}

async function run(folder: Folder, program: string, ...args: string[]): Promise<Uint8Array> {
  const { success, stdout, stderr } = await new Deno.Command(program, { args, cwd: folder.path }).output();
  assert(success, new TextDecoder().decode(stderr));
  return stdout;
}

testWith(["age"], "age decrypts files of any size, with or without a note, and restore reads its files", async () => {
  await using folder = new Folder();
  await run(folder, "age-keygen", "-o", "key");
  const recipient = new TextDecoder().decode(await run(folder, "age-keygen", "-y", "key")).trim();
  const recipients = await Recipients.of([await makeKey(folder, "spare"), recipient]);
  for (const size of [0, 1, 65_535, 65_536, 65_537, 131_072, 257 * 65_536 + 1]) {
    const plain = randomBytes(size);
    await Deno.writeFile(`${folder.path}/plain`, plain);
    await Deno.writeFile(`${folder.path}/whole`, await recipients.encrypt(plain, randomBytes(size % 100 + 48)));
    using source = await Deno.open(`${folder.path}/plain`);
    using target = await Deno.create(`${folder.path}/streamed`);
    await recipients.encryptFile(source, target);
    assert(plain.equals(await run(folder, "age", "-d", "-i", "key", "whole")), String(size));
    assert(plain.equals(await run(folder, "age", "-d", "-i", "spare", "streamed")), String(size));
  }

  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  await fill(client, samples);
  const data = await dataOf(client);
  await folder.output("backup", "own.age", `--recipient=${recipient}`, ...statsOf(node));
  await run(folder, "age", "-d", "-i", "key", "-o", "plain.rdb", "own.age");
  await run(folder, "age", "-r", recipient, "-o", "other.age", "plain.rdb");
  await fill(client, [["FLUSHALL"]]);
  await folder.output("restore", "other.age", "--identity=key", ...statsOf(node));
  await assertData(client, data);
});

Deno.test("EncryptedStore reads the objects that 0.7.0 has encrypted, and their notes", async () => {
  await using folder = new Folder();
  const files = new FolderStore(folder.path);
  for (const [name, text] of Object.entries(stored.objects)) await files.put(name, Uint8Array.fromBase64(text));
  const reader = new EncryptedStore(files, { role: "reader", identities: await Identities.of(stored.identity, "key") });
  const recipients = await Recipients.of([await identityToRecipient(stored.identity)]);
  const agent = new EncryptedStore(files, { role: "agent", recipients });
  await Promise.all([reader.list(), agent.list()]);
  for (const [name, length] of [["empty", 0], ["two-chunks", 65_537]] as const) {
    assertEquals(await reader.get(name), Uint8Array.from({ length }, (_, i) => i % 251));
    assertEquals([await agent.get(name), agent.hasOtherKeys(name)], [encode("a note"), false]);
  }
});

Deno.test("EncryptedStore shows the agent no data, but a change of any byte", async () => {
  await using keys = new Folder();
  await using folder = new Folder();
  const recipients = await Recipients.of([await makeKey(keys, "key")]);
  const [files, out] = [new FolderStore(folder.path), new ByteWriter()];
  const agent = new EncryptedStore(files, { role: "agent", recipients });
  writeRecord({ type: "gap", reason: "why" }, out);
  writeRecord({ type: "setup", time: 1, users: ["user a #hash"], settings: {} }, out);
  writeRecord({ type: "keys" }, out, encode("value"));
  const object = pack("a", out.take());
  for (let attempt = 0; attempt < 2; attempt++) await agent.put("a", object, summarize("a", unpack("a", object)));
  assertEquals((await readObject(agent, "a")).map(({ type }) => type), ["gap"]);
  const identities = await Identities.of(await Deno.readTextFile(`${keys.path}/key`), "key");
  const reader = new EncryptedStore(files, { role: "reader", identities });
  assertEquals([await reader.list(), await readObject(reader, "a"), folder.names.length], [
    ["a"],
    unpack("a", object),
    1,
  ]);

  const path = `${folder.path}/${folder.names[0]}`;
  const bytes = await Deno.readFile(path);
  for (const [i, byte] of bytes.entries()) {
    await Deno.writeFile(path, bytes.with(i, byte ^ 1));
    for (const store of [agent, reader]) await assertRejects(() => readObject(store, "a"), BadObject, "damaged");
  }
  await agent.remove("a");
  assertEquals(folder.names, []);
});

Deno.test("a single backup is encrypted wherever it goes, and restores only whole and with its key", async () => {
  await using folder = new Folder();
  await using bucket = new MemoryBucket();
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  await fill(client, [...samples, ["SET", "large", randomBytes(100_000).toString("hex")]]);
  const [data, stats] = [await dataOf(client), statsOf(node)];
  const recipient = `--recipient=${await makeKey(folder, "key", generateHybridIdentity)}`;
  await makeKey(folder, "wrong");
  const secret = await generateX25519Identity();
  for (const args of [["backup", "a", `--recipient=${secret}`], ["restore", ".", "--list", `--identity=${secret}`]]) {
    assertMatch(await folder.error(...args, ...stats), /^(?![^]*SECRET).*: expected/);
  }

  await folder.output("backup", "a", recipient, ...stats);
  const bytes = await Deno.readFile(`${folder.path}/a`);
  await Deno.writeFile(`${folder.path}/cut`, bytes.subarray(0, -1));
  assertEquals(folder.names, ["a", "cut", "key", "wrong"]);
  for (const [name, value] of [["AWS_ACCESS_KEY_ID", "id"], ["AWS_SECRET_ACCESS_KEY", "secret"]]) {
    Deno.env.set(name!, value!);
  }
  await folder.output("backup", "s3://b/a", recipient, `--endpoint=${bucket.url}`, ...stats);
  assertMatch(new TextDecoder().decode(bucket.objects.get("/b/a")), /^age-encryption/);

  await fill(client, [["FLUSHALL"]]);
  assertMatch(await folder.error("restore", "a", ...stats), /a is encrypted.*--identity/);
  assertMatch(await folder.error("restore", "a", "--identity=wrong", ...stats), /can't decrypt a with wrong/);
  assertMatch(await folder.error("restore", "cut", "--identity=key", ...stats), /cut is damaged or incomplete/);
  assertEquals((await client.call("DBSIZE")).text, "0");
  assertMatch((await folder.run("backup", "a", recipient, ...stats)).stderr, /far more than this one, so it is kept/);

  await folder.output("restore", "s3://b/a", "--identity=key", `--endpoint=${bucket.url}`, ...stats);
  await assertData(client, data);
  await using target = await startEmbeddedNode();
  using copy = await RespClient.connect(target.port);
  const line = `"$@" backup - ${recipient} ${stats.join(" ")} | tee piped | ` +
    `"$@" restore - --identity=key ${statsOf(target).join(" ")}`;
  const { code, stderr } = await runProgram([], folder.path, { program: ["sh", "-c", line, "sh", ...ownCommand] });
  assertEquals(code, 0, stderr);
  assertMatch(await Deno.readTextFile(`${folder.path}/piped`), /^age-encryption/);
  await assertData(copy, data);
});

Deno.test("an archive becomes encrypted, changes its key, and is continued without a private key", async () => {
  await using folder = new Folder();
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  const [first, second] = [await makeKey(folder, "first"), await makeKey(folder, "second")];
  const follow = ["backup", "--follow", "archive", "--interval=100ms", ...statsOf(node)];
  const names = () => [...Deno.readDirSync(`${folder.path}/archive`)].map(({ name }) => name);
  const record = async (key: string, snapshots: number, ...flags: string[]) => {
    await using agent = folder.start(...follow, ...flags);
    await agent.prints(snapshots > 0 ? "took a snapshot" : "is restorable");
    await fill(client, [["SET", key, 1]]);
    const moment = await untilStored(agent, node);
    assertEquals(
      [await agent.stop("SIGTERM"), agent.output.split("took a snapshot").length - 1],
      [0, snapshots],
      agent.output,
    );
    return moment;
  };
  const restore = (
    moment: string,
    ...flags: string[]
  ) => ["restore", "archive", "--at", moment, "--output=out", ...flags];
  const plain = await record("a", 1);
  const earlier = new Set(names());
  const encrypted = await record("b", 1, `--recipient=${first}`);
  await record("c", 0, `--recipient=${first}`);
  await record("d", 1, `--recipient=${second}`);
  assertMatch(await folder.error(...follow), /archive is encrypted; add --recipient/);
  assert(names().every((name) => earlier.has(name) || parseName(name).keys !== undefined));

  assertMatch(await folder.error(...restore("latest")), /archive is encrypted.*--identity/);
  assertMatch(await folder.error(...restore("latest", "--identity=first")), /can't decrypt .* with first/);
  assert(!folder.names.includes("out"));
  assertStringIncludes(await folder.output(...restore(plain)), "saved 1 key");
  assertStringIncludes(await folder.output(...restore(encrypted, "--identity=first")), "saved 2 keys");
  assertStringIncludes(await folder.output(...restore("latest", "--identity=second")), "saved 4 keys");
  await Deno.writeFile(`${folder.path}/first`, await Deno.readFile(`${folder.path}/second`), { append: true });
  const { periods, problems } = JSON.parse(
    await folder.output("restore", "archive", "--check", "--json", "--identity=first"),
  );
  assertEquals([periods.length, problems], [1, []]);
});

/** The content of all files in a folder and its subfolders, in Latin-1. Files can vanish meanwhile. */
function contentOf(path: string): string {
  try {
    if (Deno.statSync(path).isFile) return new TextDecoder("latin1").decode(Deno.readFileSync(path));
    return [...Deno.readDirSync(path)].map(({ name }) => contentOf(`${path}/${name}`)).join("");
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return "";
    throw error;
  }
}

Deno.test("an encrypted backup or its restore that is killed leaves no readable data in --state-dir", async () => {
  await using folder = new Folder();
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  await fill(client, Array.from({ length: 2000 }, (_, i) => ["SET", `private:${i}`, `private-${i}`]));
  const recipient = `--recipient=${await makeKey(folder, "key")}`;
  await folder.output("backup", "a", recipient, "--scan", ...statsOf(node));
  for (const args of [["backup", "b", recipient, "--scan"], ["restore", "a", "--identity=key", "--exact"]]) {
    const state = `${folder.path}/${args[0]}`;
    await using command = folder.start(...args, "--max-rate=500", `--state-dir=${state}`, ...statsOf(node));
    await until("it has written temporary files", () => contentOf(state).length > 20_000);
    await command.stop("SIGKILL");
    assert(contentOf(state).length > 20_000 && !contentOf(state).includes("private"), args[0]);
  }
});

Deno.test("the restore of an encrypted backup writes no name of a kept or failed key to a file", async () => {
  await using folder = new Folder();
  await using source = await startEmbeddedNode();
  await using target = await startEmbeddedNode({ maxRequestBytes: 2 ** 16 });
  const names = Array.from({ length: 2000 }, (_, i) => `private:${i}`);
  const [tooLarge, kept] = [names.slice(0, 50), names.slice(50, 100)];
  using client = await RespClient.connect(source.port);
  await fill(client, names.map((name) => ["SET", name, tooLarge.includes(name) ? "x".repeat(2 ** 17) : "old"]));
  await folder.output("backup", "a", `--recipient=${await makeKey(folder, "key")}`, ...statsOf(source));
  const args = ["restore", "a", "--identity=key", "--on-conflict=keep", ...statsOf(target)];
  using other = await RespClient.connect(target.port);
  await fill(other, kept.map((name) => ["SET", name, "new"]));

  await using command = folder.start(...args, "--max-rate=1000");
  await command.until("it has written most keys", async () => Number((await other.call("DBSIZE")).text) > 1000);
  await command.stop("SIGTERM");
  assert(folder.state !== "" && !contentOf(folder.path).includes("private"));
  const { stdout } = await folder.run(...args);
  assertStringIncludes(stdout, "not restored: 50\n");
  const printed = command.output + stdout;
  assertEquals(kept.filter((name) => !printed.includes(`kept "${name}": different value`)), []);
  assert(!contentOf(folder.path).includes("private"));
});

for (const isEncrypted of [false, true]) {
  Deno.test(`Outbox opens the object and the journal that release 0.7 has left, encrypted: ${isEncrypted}`, async () => {
    await using folder = new Folder();
    const [path, files] = [`${folder.path}/outbox`, new FolderStore(folder.path)];
    Deno.mkdirSync(path);
    for (const [name, text] of Object.entries(formerOutbox)) {
      Deno.writeFileSync(`${path}/${name}`, Uint8Array.fromBase64(text));
    }
    const key = await makeKey(folder, "key");
    const recipients = isEncrypted ? await Recipients.of([key]) : undefined;
    const { signal } = new AbortController();
    using outbox = (await Outbox.open(path, { bytesMax: 2 ** 20, recipients, notice() {}, signal }))!;
    const [tip, ...records] = outbox.readJournal();
    assert(tip?.type === "tip");
    const segment = new OpenSegment(tip, outbox);
    for (const record of records) segment.add(record);
    await segment.seal();

    const agent = new EncryptedStore(files, { role: "agent", recipients });
    const identities = await Identities.of(await Deno.readTextFile(`${folder.path}/key`), "key");
    const reader = new EncryptedStore(files, { role: "reader", identities });
    const values: string[] = [];
    for (let name; (name = outbox.find()) !== undefined; await outbox.remove(name)) {
      const { bytes, summary } = (await outbox.read(name))!;
      await agent.put(name, bytes, summary);
      await reader.list();
      assertEquals(folder.names.some((stored) => stored.startsWith(name) && stored.endsWith(".age")), isEncrypted);
      const changes = (await readObject(reader, name)).filter(({ type }) => type === "changes");
      values.push(...changes.map(({ body }) => decode(body).split("\r\n").at(-2)!));
    }
    assertEquals(values, ["waiting", "journaled"]);
  });
}

Deno.test("Outbox with recipients has no readable data, and its objects outlast a restart", async () => {
  await using folder = new Folder();
  const recipients = await Recipients.of([await makeKey(folder, "key")]);
  const [path, files] = [`${folder.path}/outbox`, new FolderStore(folder.path)];
  const open = async () =>
    (await Outbox.open(path, { bytesMax: 2 ** 20, recipients, notice() {}, signal: new AbortController().signal }))!;
  const body = encode("private");
  {
    using outbox = await open();
    const source = { datacenter: "dc1", nodes: [] };
    const segment = new OpenSegment({ type: "tip", id: "0", time: 1, cursor: "1", source }, outbox);
    segment.add({ type: "changes", time: 2, cursor: "2", deletions: 0, body });
    await segment.seal();
    segment.add({ type: "changes", time: 3, cursor: "3", deletions: 0, body });
    segment.add({ type: "changes", time: 4, cursor: "4", deletions: 0, body: encode("") });
  }
  using outbox = await open();
  const name = outbox.find()!;
  assert(!contentOf(path).includes("private"));
  assertThrows(() => gunzipSync(Deno.readFileSync(`${path}/${name}`)));
  assertEquals(outbox.readJournal().map((record) => "cursor" in record && record.cursor), ["2"]);

  const { bytes, summary } = (await outbox.read(name))!;
  const agent = new EncryptedStore(files, { role: "agent", recipients });
  for (let attempt = 0; attempt < 2; attempt++) await agent.put(name, bytes, summary);
  const identities = await Identities.of(await Deno.readTextFile(`${folder.path}/key`), "key");
  const reader = new EncryptedStore(files, { role: "reader", identities });
  await reader.list();
  assertEquals([...(await readObject(reader, name)).find(({ type }) => type === "changes")!.body], [...body]);
  await Deno.writeFile(`${path}/${name}`, bytes.subarray(0, -1));
  assertEquals(await outbox.read(name), undefined);
});
