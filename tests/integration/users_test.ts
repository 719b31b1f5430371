/** Users: ACL has the replies of Redis, and a node enforces the rules, whichever datastore it has. */
import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { encode } from "../../core/lib/bytes.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { testOnAllLayouts } from "../support/framework_nodes.ts";
import {
  LOOPBACK_ADDRESSES,
  REDIS_8_8,
  REFERENCE,
  startRedis,
  testWith,
  withoutModules,
} from "../support/real_servers.ts";
import { until } from "../support/program.ts";
import { joined, RespClient } from "../support/resp_client.ts";
import { latin1 } from "../support/resp_value.ts";
import { startEmbeddedNode, startEngineNode } from "../support/test_node.ts";

const commands: readonly (readonly string[])[] = `
  ACL SETUSER al | ACL LIST | ACL SETUSER al on >pw ~a* %R~b* &c* +@read +set | ACL LIST | ACL GETUSER al
  ACL SETUSER al (%W~x,+set) | ACL GETUSER al | ACL GETUSER none | ACL USERS | ACL SETUSER al nope | ACL SETUSER al +nosuch
  ACL SETUSER al +@nosuch | ACL SETUSER al <zz | ACL SETUSER al #12 | ACL SETUSER al >a >b <pw | ACL GETUSER al
  ACL SETUSER bo on nopass ~k &c +get +publish +subscribe +psubscribe | ACL SETUSER bo ~* ~a | ACL SETUSER bo resetkeys ~k
  ACL DRYRUN bo GET k | ACL DRYRUN bo GET x | ACL DRYRUN bo SET k 1 | ACL DRYRUN none GET k | ACL DRYRUN bo NOSUCH
  ACL DRYRUN al SET x 1 | ACL DRYRUN al SET b1 1 | ACL DRYRUN al MGET b1 a1 | ACL WHOAMI | AUTH bo any | ACL WHOAMI
  GET k | GET x | SET k 1 | PUBLISH c 1 | PUBLISH d 1 | MULTI | SET k 1 | EXEC | PSUBSCRIBE c* | HELLO 2 AUTH default any
  ACL WHOAMI | AUTH al wrong | AUTH al a | SET a1 1 | GET a1 | STRLEN a1 | CONFIG GET port | CONFIG SET port 1
  AUTH default any | ACL DELUSER al none | ACL DELUSER default | ACL USERS | ACL LOG RESET | ACL LOG
  ACL SETUSER cy on nopass +@all %R~r* %W~w* ~both resetchannels &c* | ACL GETUSER cy | ACL SETUSER cy %W~r* | ACL GETUSER cy
  ACL SETUSER cy ~a,b | ACL SETUSER cy &a,b | ACL SETUSER c,y | ACL SETUSER dy (~k1 +get) ( ~k2 +get ) | ACL GETUSER dy
  ACL SETUSER dy (~k1 +get | ACL SETUSER dy clearselectors | ACL GETUSER dy | ACL SETUSER dy reset +select|0 | ACL GETUSER dy
  ACL SETUSER cy resetkeys %R~r* %W~w* | RPUSH r1 1 2 | SET both 1 | ACL DRYRUN cy SORT r1 BY w* | ACL DRYRUN cy BITFIELD r1 GET u8 0
  ACL DRYRUN cy BITFIELD r1 SET u8 0 1 | ACL DRYRUN cy SPUBLISH d 1 | ACL DRYRUN cy SSUBSCRIBE c1 d | ACL DRYRUN cy SET
  ACL DRYRUN cy CONFIG NOSUCH | ACL DRYRUN cy COPY r1 w1 | ACL DRYRUN cy COPY w1 r1 | AUTH cy any | SORT r1 BY w* | SORT r1 GET w*
  SORT r1 BY nosort | SORT r1 GET # | SORT_RO r1 BY w* | SORT r1 STORE w2 | SORT r1 STORE r2 | SPUBLISH d 1 | SPUBLISH c 1
  BITFIELD w9 GET u8 0 | BITFIELD r9 GET u8 0 | BITFIELD r9 INCRBY u8 0 1 | MULTI | SORT r1 BY w* | PUBLISH c 1 | EXEC
  AUTH default any | ACL SETUSER ey on >e +@all +get %R | ACL GETUSER ey | ACL SETUSER ey -@all -@admin | ACL GETUSER ey
  HELLO 2 AUTH ey e AUTH ey wrong | ACL WHOAMI | HELLO 2 AUTH ey e NOSUCH | ACL WHOAMI | HELLO 2 AUTH ey no AUTH default x
  AUTH default any | ACL CAT nosuch | ACL LOG x | ACL LOG -1 | ACL LOG RESET
`.trim().split(/ \| |\n/).map((line) => line.trim().split(" ").map((word) => word.replaceAll(",", " ")));

testWith([REFERENCE], "ACL and refused requests have the replies of Redis", async () => {
  await using engine = await startRedis(REDIS_8_8);
  await using node = await startEngineNode(engine);
  await using server = await startRedis(REDIS_8_8);
  const answers = async (port: number) => {
    using client = await RespClient.connect(port);
    const lines: string[] = [];
    for (const command of commands) {
      const reply = latin1((await client.call(...command)).raw).replace(/id\r\n:\d+/, "id");
      lines.push(`${command.join(" ")}: ${command[0] === "CONFIG" ? reply[0] : withoutModules(reply)}`);
    }
    return lines;
  };
  assertEquals(await answers(node.port), await answers(server.port));
});

testOnAllLayouts("users", {
  "can do only what their rules allow": async ([port]) => {
    using admin = await RespClient.connect(port);
    await admin.call("ACL", "SETUSER", "reader", "on", ">pw", "~{u}*", "+@read", "+@connection");
    using client = await RespClient.connect(port);
    assertEquals((await client.call("AUTH", "reader", "pw")).text, "OK");
    await admin.call("SET", "{u}a", "1");
    assertEquals((await client.call("GET", "{u}a")).text, "1");
    // The wording depends on the version of the datastore.
    assertMatch(
      (await client.call("MGET", "{u}a", "b")).text,
      /^NOPERM .* permissions to access (a key|one of the keys)/,
    );
    assertMatch(
      (await client.call("SET", "{u}a", "2")).text,
      /^NOPERM .* has no permissions to run the 'set' command$/,
    );
    // The rules change for clients that are logged in, too.
    await admin.call("ACL", "SETUSER", "reader", "+set");
    assertEquals((await client.call("SET", "{u}a", "2")).text, "OK");
    assertEquals((await admin.call("ACL", "DELUSER", "reader")).text, "1");
    await assertRejects(() => client.call("PING"));
  },

  "wait longer after each failed login": async ([port]) => {
    using admin = await RespClient.connect(port);
    using client = await RespClient.connect(port);
    const since = performance.now();
    for (let i = 0; i < 4; i++) await client.call("AUTH", "nobody", "guess");
    assert(performance.now() - since >= 50 + 100 + 200);
    const [entry] = (await admin.call("ACL", "LOG")).items!;
    assertEquals(entry!.items!.slice(0, 10).map(({ text }) => text), [
      ...["count", "4", "reason", "auth", "context", "toplevel", "object", "AUTH", "username", "nobody"],
    ]);
  },
});

testOnAllLayouts("rights of users", {
  "that change end subscriptions and transactions": async ([port]) => {
    using admin = await RespClient.connect(port);
    await admin.call("ACL", "SETUSER", "sub", "on", "nopass", "+@all", "~{u}*", "resetchannels", "&a", "&b");
    const subscriber = await RespClient.connect(port);
    const other = await RespClient.connect(port);
    for (const [client, command] of [[subscriber, "SUBSCRIBE"], [other, "SSUBSCRIBE"]] as const) {
      await client.call("AUTH", "sub", "any");
      await client.call(command, client === subscriber ? "a" : "b");
    }
    using sender = await RespClient.connect(port);
    await sender.call("AUTH", "sub", "any");
    await sender.pipeline([["MULTI"], ["SET", "{u}k", "1"], ["GET", "{u}k"]]);
    await admin.call("ACL", "SETUSER", "sub", "resetchannels", "&b", "-get");
    await assertRejects(() => subscriber.call("PING"));
    assertEquals((await other.call("PING")).items![0]!.text, "pong");
    const [set, get] = (await sender.call("EXEC")).items!;
    assertEquals(set!.text, "OK");
    assertStringIncludes(get!.text, "NOPERM ACLs rules changed between the moment the transaction was accumulated");
    const [entry] = (await admin.call("ACL", "LOG")).items!;
    assertEquals(entry!.items!.slice(4, 8).map(({ text }) => text), ["context", "multi", "object", "get"]);
    await admin.call("ACL", "DELUSER", "sub");
    subscriber.close();
    other.close();
  },

  "name any bytes": async ([port]) => {
    using admin = await RespClient.connect(port);
    const name = Uint8Array.of(0xc3, 0xa0, 0xff, 0x85);
    const password = Uint8Array.of(0xff, 0, 0x20, 0xfe);
    await admin.call(
      "ACL",
      "SETUSER",
      name,
      "on",
      joined([encode(">"), password]),
      joined([encode("~"), name]),
      "+get",
    );
    using client = await RespClient.connect(port);
    assertEquals((await client.call("HELLO", "2", "AUTH", name, password)).type, "*");
    assertEquals((await client.call("AUTH", name, password)).text, "OK");
    assertEquals((await client.call("GET", name)).type, "$-1");
    assertStringIncludes((await client.call("GET", Uint8Array.of(0xc3, 0xa0, 0xfe, 0x85))).text, "NOPERM");
    assertStringIncludes((await client.call("AUTH", name, Uint8Array.of(0xfe, 0, 0x20, 0xfe))).text, "WRONGPASS");
    assertEquals((await admin.call("ACL", "DELUSER", name)).text, "1");
  },
});

/** Commands that only later servers have. */
for (const [program, unlisted] of [["redis-server-8.8", "HGETDEL"], ["valkey-server", "DELIFEQ"]] as const) {
  testWith([program], `users with limits can't run the new writes of ${program}`, async () => {
    const file = await Deno.makeTempFile();
    await Deno.writeTextFile(file, "user no on nopass ~* +@all -hsetex\nuser reads on nopass ~* +@all -@write\n");
    await using engine = await startRedis({ program });
    await using node = await startEngineNode(engine, { aclFile: file });
    using client = await RespClient.connect(node.port);
    const hsetex = ["HSETEX", "h", "EX", "100", "FIELDS", "1", "a", "1"];
    await until("the commands are known", async () => (await client.call(...hsetex)).text === "1");
    const isDenied = async (...command: string[]) => (await client.call(...command)).text.startsWith("NOPERM");
    await client.call("AUTH", "no", "any");
    assert(await isDenied(...hsetex));
    assert(!await isDenied("HEXPIRE", "h", "100", "FIELDS", "1", "a"));
    await client.call("AUTH", "reads", "any");
    assert(await isDenied(...hsetex));
    assert(await isDenied("HEXPIRE", "h", "100", "FIELDS", "1", "a"));
    assert(await isDenied(...(unlisted === "DELIFEQ" ? ["DELIFEQ", "h", "1"] : [unlisted, "h", "FIELDS", "1", "a"])));
    assert(!await isDenied("HTTL", "h", "FIELDS", "1", "a"));
    await Deno.remove(file);
  });
}

Deno.test("an ACL file means the same, however it was saved", async () => {
  const file = await Deno.makeTempFile();
  // The code of this letter is that of a star, modulo 256.
  const lines = [
    "# users",
    "",
    "user default on nopass ~* &* +@all  ",
    "user\tal on  >p\u00e4ss ~\u012a (~b +get) ( ~c +get )",
  ];
  await Deno.writeTextFile(file, `\ufeff${lines.join("\r\n")}\r\n`);
  await using node = await startEmbeddedNode({ aclFile: file });
  using client = await RespClient.connect(node.port);
  const al = (await client.call("ACL", "LIST")).items![0]!.text;
  assertMatch(al, /^user al on sanitize-payload #\w{64} ~\xc4\xaa resetchannels -@all \(~b .*\+get\) \(~c .*\+get\)$/);
  await Deno.writeTextFile(file, lines.join("\r"));
  assertEquals((await client.call("ACL", "LOAD")).text, "OK");
  assertEquals((await client.call("ACL", "LIST")).items![0]!.text, al);
  assertEquals((await client.call("AUTH", "al", "p\u00e4ss")).text, "OK");
  assertEquals((await client.call("GET", "b")).type, "$-1");
  assertStringIncludes((await client.call("GET", "x")).text, "NOPERM");
  await Deno.writeTextFile(
    file,
    "user al on\nuser al off\nuser b >secret +nosuch\nuser c #secret\nal on\nuser d (~a\n",
  );
  using admin = await RespClient.connect(node.port);
  const errors = (await admin.call("ACL", "LOAD")).text;
  const expected = [
    "ERR line 2: Duplicate user 'al' found",
    "line 3: Error in applying operation '+nosuch': Unknown command or category name in ACL",
    "line 4: The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters",
    "line 5: expected user and a name",
    "line 6: Unmatched parenthesis in selector definition",
    "WARNING: ACL errors detected, no change to the users",
  ];
  assertEquals(errors, expected.join("; "));
  // Clients of a user that isn't in the file lose their connection.
  await Deno.writeTextFile(file, "user other on\n");
  assertEquals((await admin.call("ACL", "LOAD")).text, "OK");
  await assertRejects(() => client.call("PING"));
  await Deno.remove(file);
  await Deno.remove(`${file}.changes`);
});

Deno.test("a node reads its users from the ACL file, and saves them there", async () => {
  const file = await Deno.makeTempFile();
  await Deno.writeTextFile(file, "# users\nuser default on nopass ~* &* +@all\nuser al on >pw ~* +get\n");
  const start = () => startEmbeddedNode({ aclFile: file });
  {
    await using node = await start();
    using client = await RespClient.connect(node.port);
    assertEquals((await client.call("ACL", "USERS")).items!.map(({ text }) => text), ["al", "default"]);
    await client.call("ACL", "SETUSER", "bo", "on", ">secret", "~b*", "+@all");
    assertEquals((await client.call("ACL", "SAVE")).text, "OK");
  }
  {
    await using node = await start();
    using client = await RespClient.connect(node.port);
    assertEquals((await client.call("AUTH", "bo", "secret")).text, "OK");
    await client.call("ACL", "SETUSER", "cy");
    assertEquals((await client.call("ACL", "LOAD")).text, "OK");
    assertEquals((await client.call("ACL", "WHOAMI")).text, "bo");
    assertEquals((await client.call("ACL", "USERS")).items!.length, 3);
  }
  await Deno.writeTextFile(file, "user al +nosuch\n");
  await assertRejects(start, Error, "Unknown command or category name");
  await Deno.remove(file);
  await Deno.remove(`${file}.changes`);
});

const CLUSTER_FILE = "user default on nopass ~* &* +@all\nuser ann on nopass ~* +get\n";

/** Also at a node that was away, and after a restart of all. */
testWith([LOOPBACK_ADDRESSES], "a cluster has one set of users", async () => {
  const folder = await Deno.makeTempDir();
  const files = [0, 1].map((node) => `${folder}/${node}.acl`);
  for (const file of files) await Deno.writeTextFile(file, CLUSTER_FILE);
  const locations = [0, 1, 2].map((node) => ({
    rack: `r${node}`,
    tokens: [0],
    lines: node < 2 ? [`aclfile: ${files[node]}`] : [],
  }));
  await using cluster = await startConfiguredCluster(locations, ["replication: ordered", "allow_c_peers: true"]);
  const call = async (node: number, ...command: string[]) => {
    using client = await cluster.node(node).connect();
    return (await client.call(...command)).text;
  };
  const usersAt = async (node: number) => {
    using client = await cluster.node(node).connect();
    const lines = (await client.call("ACL", "LIST")).items!;
    return lines.map(({ text }) => text.replace(/^user | (sanitize-payload|resetchannels|-@all)/g, "")).join(", ");
  };

  // The reply comes when the others know.
  assertEquals(await call(2, "ACL", "SETUSER", "ben", "on", ">pw", "~b", "+set"), "OK");
  assertEquals(await call(0, "AUTH", "ben", "pw"), "OK");
  assertEquals(await call(1, "AUTH", "ben", "pw"), "OK");
  const loggedIn = await cluster.node(1).connect();
  await loggedIn.call("AUTH", "ben", "pw");
  assertEquals(await call(0, "ACL", "DELUSER", "ben"), "1");
  await assertRejects(() => loggedIn.call("PING"));
  loggedIn.close();

  await cluster.node(1).crash();
  await call(0, "ACL", "SETUSER", "ann", "nopass", "+set");
  await call(2, "ACL", "SETUSER", "eve", "on", "nopass", "~*", "+@all");
  await cluster.node(1).startFromFile();
  await until("it has the changes", async () => await usersAt(1) === await usersAt(0));
  assertEquals(await call(1, "AUTH", "eve", "any"), "OK");

  for (const node of [0, 1, 2]) await cluster.node(node).crash();
  await Promise.all([0, 1, 2].map((node) => cluster.node(node).startFromFile()));
  // One of them has no file.
  await until("it has the changes", async () => await call(2, "AUTH", "eve", "any") === "OK");
  assertEquals((await usersAt(0)).split(", ").map((user) => user.split(" ")[0]), ["ann", "default", "eve"]);

  // Each node writes its own file, and reads it again.
  assertEquals(await call(0, "ACL", "SAVE"), "OK");
  assertEquals(await Deno.readTextFile(files[1]!), await Deno.readTextFile(files[0]!));
  await Deno.writeTextFile(files[0]!, CLUSTER_FILE);
  await Deno.writeTextFile(files[1]!, CLUSTER_FILE.replace("+get", "+mget"));
  assertEquals(await call(0, "ACL", "LOAD"), "OK");
  assertEquals(await Promise.all([0, 1, 2].map(usersAt)), [
    "ann on nopass ~* +get, default on nopass ~* &* +@all",
    "ann on nopass ~* +mget, default on nopass ~* &* +@all",
    "ann on nopass ~* +get, default on nopass ~* &* +@all",
  ]);
  await Deno.remove(folder, { recursive: true });
});
