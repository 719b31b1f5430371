/** `dynomite home --only` with real files: those of the nodes, of Redis servers and of backups. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { readdirSync } from "node:fs";
import { decodeLatin1 } from "../../core/lib/bytes.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { redisProgram, startRedis, testWith } from "../support/real_servers.ts";
import { show } from "../support/sim_cluster.ts";
import { until } from "../support/until.ts";

const SECRET = "geheim";

async function run(node: Machine, ...commands: string[]): Promise<string[]> {
  using client = await node.connect();
  return (await client.pipeline(commands.map((command) => command.split(" ")))).map(show);
}
function filesWith(text: string, { disk }: Machine): string[] {
  return readdirSync(disk, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile())
    .filter(({ parentPath, name }) => decodeLatin1(Deno.readFileSync(`${parentPath}/${name}`)).includes(text))
    .map(({ name }) => name);
}

for (const store of ["the embedded engine", "Redis"]) {
  testWith([redisProgram], `no file of another datacenter has the keys of --only, with ${store}`, async () => {
    await using cluster = new RealCluster();
    // A server that can't save its data doesn't stop, so they go before their folders.
    await using servers = new AsyncDisposableStack();
    await cluster.explain(async () => {
      const [eu, us] = [cluster.get("a"), cluster.get("b")];
      for (const [node, datacenter] of [[eu, "eu"], [us, "us --join a.example"]] as const) {
        const args = ["--appendonly", "yes", "--save", "1", "1", "--rdbcompression", "no"];
        const server = store === "Redis" ? servers.use(await startRedis({ folder: node.disk, args })) : undefined;
        const flags = `--data node.db --secret 0123456789abcdef --insecure --set merge=--all`;
        const datastore = server === undefined ? "" : ` --set servers=127.0.0.1:${server.port}`;
        await node.start(`--host ${node.name} --datacenter ${datacenter} ${flags}${datastore}`).ready();
      }
      assertEquals(await run(us, `SET berlin:${SECRET} ${SECRET}`, "SET other 1"), ["OK", "OK"]);
      await until("us has stored the key", () => filesWith(SECRET, us).length >= (store === "Redis" ? 2 : 1));

      await us.succeed("home berlin: eu --only");
      assertEquals(await run(us, `APPEND berlin:${SECRET} ${SECRET}`, "DBSIZE"), [`${2 * SECRET.length}`, "2"]);
      await until("verify passes", async () => (await us.run("verify")).code === 0, 60_000);
      for (const flags of ["", " --scan"]) {
        const { stdout, stderr } = await us.run(`backup us${flags.length}.rdb${flags}`);
        assertStringIncludes(stdout + stderr, "are stored only in eu, so a backup in us doesn't have them");
        assertStringIncludes(stdout, "saved 1 key");
      }
      assertEquals([filesWith(SECRET, us), us.output.includes(SECRET)], [[], false]);

      assertStringIncludes(await eu.succeed("backup eu.rdb"), "saved 2 keys");
      await us.succeed("home berlin: us --everywhere");
      assertEquals(await run(us, `GET berlin:${SECRET}`, "FLUSHALL"), [SECRET + SECRET, "OK"]);
      await eu.succeed("restore eu.rdb --rules backup");
      assertStringIncludes(await us.succeed("home --list"), '"berlin:"; stored only in eu');
      assertEquals(await run(us, `GET berlin:${SECRET}`), [SECRET + SECRET]);
    });
  });
}
