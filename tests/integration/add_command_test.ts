/** Follows "Add a command" of protocols/redis/README.md in a copy of the sources, and uses the new command. */
import { assert, assertEquals } from "@std/assert";
import { cp } from "node:fs/promises";
import { startFlags } from "../../conf/setup/process/start_task.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { documents, sectionsOf } from "../support/documents.ts";
import { until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, testWith } from "../support/real_servers.ts";
import { showValue } from "../support/resp_value.ts";

const sources = ["core", "protocols", "gossip", "conf", "main.ts", "mod.ts", "deno.json", "deno.lock"];
const TABLE_START = /^export const rows\b.*\{\n/m;

/** Copies the sources to `folder`, and makes the changes of the page there. */
async function followPage(folder: string): Promise<void> {
  for (const path of sources) {
    await cp(new URL(`../../${path}`, import.meta.url), `${folder}/${path}`, { recursive: true });
  }
  const page = sectionsOf(documents["protocols/redis/README.md"]!).find(({ heading }) => heading === "Add a command")!;
  const files = [...page.prose.matchAll(/`(protocols\/\S+\.ts)`/g)].map(([, path]) => `${folder}/${path}`);
  assertEquals([files.length, page.blocks.length], [2, 2], "two files change");
  const [handler, row] = page.blocks.map(({ text }) => `${text}\n`);
  await Deno.writeTextFile(files[0]!, `\n${handler}`, { append: true });
  const table = await Deno.readTextFile(files[1]!);
  await Deno.writeTextFile(files[1]!, table.replace(TABLE_START, (start) => start + row));
}

testWith([LOOPBACK_ADDRESSES], "a command that is added as the README says works in a cluster", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_add_command_" });
  await using _ = { [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }) };
  await followPage(folder);
  const check = await new Deno.Command(Deno.execPath(), {
    args: ["check", "protocols/redis/protocol/mod.ts"],
    cwd: folder,
  })
    .output();
  assert(check.success, new TextDecoder().decode(check.stderr));

  const program = [Deno.execPath(), "run", "--no-prompt", ...startFlags, `${folder}/main.ts`];
  const racks = [{ rack: "r1", tokens: [0] }, { rack: "r2", tokens: [0] }];
  await using cluster = await startConfiguredCluster(racks, [], { program });
  using first = await cluster.node(0).connect();
  using second = await cluster.node(1).connect();
  using subscriber = await cluster.node(0).connect();
  const call = async (...args: string[]) => (await first.call(...args)).text;
  await call("CONFIG", "SET", "notify-keyspace-events", "E$");
  await subscriber.call("SUBSCRIBE", "__keyevent@0__:append");

  assertEquals([await call("APPENDX", "k", "b"), await call("EXISTS", "k")], ["0", "0"]);
  await call("SET", "k", "a");
  assertEquals([await call("APPENDX", "k", "b"), (await second.call("APPENDX", "k", "c")).text], ["2", "3"]);
  for (const client of [first, second]) {
    await until("each rack has the value", async () => (await client.call("GET", "k")).text === "abc");
  }
  assertEquals(showValue((await subscriber.replies(1))[0]!), `*[$"message" $"__keyevent@0__:append" $"k"]`);
  assertEquals(await call("APPENDX", "k"), "ERR wrong number of arguments for 'appendx' command");
  assertEquals(showValue(await first.call("COMMAND", "GETKEYS", "APPENDX", "k", "v")), `*[$"k"]`);

  await call("ACL", "SETUSER", "reader", "on", "nopass", "~*", "+@read");
  await call("AUTH", "reader", "any");
  assertEquals(await call("APPENDX", "k", "d"), "NOPERM User reader has no permissions to run the 'appendx' command");
});
