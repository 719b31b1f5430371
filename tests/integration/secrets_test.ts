/** What a user of a node's machine can learn and do without a credential. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { decode, encode } from "../../core/lib/bytes.ts";
import { Machine } from "../support/cluster/machine.ts";
import { RespClient } from "../support/resp_client.ts";
import { message } from "../support/sim_peer_link.ts";
import { startEmbeddedCluster, startEmbeddedNode } from "../support/test_node.ts";

const lineOf = ({ peerAddress, port, statsPort }: Machine, flags: string) =>
  `--host ${peerAddress} --port ${port} --stats-port ${statsPort} --data node.db --set redis_cluster=false ${flags}`;

Deno.test("without a token, the password guards the stats port, and the node's files open it", async () => {
  await using node = new Machine();
  await node.shell("echo 'wörd 1' > default; echo word2 > other");
  await node.start(lineOf(node, "--new-cluster --password-file default")).ready();
  const statusOf = async (path: string) => (await node.fetch(path)).status;
  const paths = ["/slowlog", "/config/set/timeout?value=1", "/metrics", "/readyz", "/ui"];
  assertEquals(await Promise.all(paths.map(statusOf)), [401, 401, 200, 200, 200]);
  const describe = (flags: string) => node.run(`describe ${node.statsAddress} ${flags}`);
  assertStringIncludes((await describe("--password-file other")).stderr, "requires the password of an administrator");
  assertEquals((await describe("--password-file default")).code, 0);

  using client = await node.connect("wörd 1");
  await client.call("ACL", "SETUSER", "ops", "on", ">word2", "~*", "+@all", "-@admin");
  assertEquals((await describe("--user ops --password-file other")).code, 1);
  await client.call("ACL", "SETUSER", "ops", "+@admin");
  await client.call("ACL", "SETUSER", "default", "off");
  assertEquals((await describe("--user ops --password-file other")).code, 0);
  assertEquals((await describe("--password-file default")).code, 1);
  await node.succeed("describe --data node.db");
});

const restrictions = [
  ["CONFIG", "SET", "requirepass", "word"],
  ["ACL", "SETUSER", "default", ">word"],
  ["ACL", "SETUSER", "default", "-@all", "+get"],
];

Deno.test("a command that restricts the default user closes a peer port without authentication", async () => {
  const readAt = async (connection: Deno.Conn) => {
    const buffer = new Uint8Array(4096);
    await connection.write(encode(message(1, 3, "*2\r\n$3\r\nGET\r\n$4\r\ncard\r\n")));
    return decode(buffer, 0, await connection.read(buffer).catch(() => null) ?? 0);
  };
  for (const restriction of restrictions) {
    await using node = await startEmbeddedNode();
    using client = await RespClient.connect(node.port);
    await client.call("SET", "card", "private");
    const port = Number(node.running.addresses.dynListen!.split(":")[1]);
    using earlier = await Deno.connect({ port });
    assertStringIncludes(await readAt(earlier), "private");
    assertEquals((await client.call(...restriction)).text, "OK");
    using later = await Deno.connect({ port });
    assertEquals([await readAt(earlier), await readAt(later)], ["", ""]);
  }
});

Deno.test("a node whose peers don't authenticate refuses to restrict the default user", async () => {
  await using stack = new AsyncDisposableStack();
  const [node] = (await startEmbeddedCluster(2, { insecure: false })).map((node) => stack.use(node));
  using client = await RespClient.connect(node!.port);
  for (const restriction of restrictions) {
    assertStringIncludes((await client.call(...restriction)).text, "so peers must too: give all nodes a secret");
  }
  assertEquals((await client.call("ACL", "SETUSER", "reader", "on", ">word", "+get")).text, "OK");
  using other = await RespClient.connect(node!.port);
  assertEquals((await other.call("PING")).text, "PONG");
});

for (const workers of Deno.build.os === "linux" ? [1, 2] : []) {
  Deno.test(`with ${workers} workers, no secret is in the output or the process list`, async () => {
    await using node = new Machine();
    await node.start(lineOf(node, `--new-cluster --workers ${workers} --password word1 --token=word2`)).ready();
    const path = `${node.disk}/node.db.secret`;
    assertEquals(Deno.statSync(path).mode! & 0o777, 0o600);
    assertStringIncludes(node.output, "--secret-file node.db.secret");
    assert(!node.output.includes(Deno.readTextFileSync(path).trim()));
    assert(!/word\d/.test(node.output + Deno.readTextFileSync(`/proc/${node.pid}/cmdline`)));
  });
}
