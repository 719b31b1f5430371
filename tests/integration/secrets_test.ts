/** What a user of a node's machine can learn and do without a credential. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { Machine } from "../support/cluster/machine.ts";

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
