/** The manual's drill for a damaged object, and requested snapshots. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { documents, programArguments, sectionsOf } from "../support/documents.ts";
import { RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode } from "../support/test_node.ts";
import { assertData, dataOf, fill, Folder, statsOf, untilStored } from "../support/transfers.ts";

const drill = sectionsOf(documents["docs/operate/continuous-backup.md"]!)
  .find(({ heading }) => heading === "A damaged object")!.blocks[0]!.text;

Deno.test("a damaged object raises an alarm and causes a snapshot, and the manual's steps work", async () => {
  await using folder = new Folder();
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  const view = async (path: string) => await (await fetch(node.statsUrl + path)).text();
  await using agent = folder.start(
    "backup",
    "--follow",
    "archive",
    "--interval=100ms",
    "--recheck=1s",
    ...statsOf(node),
  );
  const untilSnapshots = (count: number) =>
    agent.until(`it has taken ${count} snapshots`, () => agent.output.split("took a snapshot").length > count);
  const write = (key: string) => fill(client, [["SET", key, 1]]).then(() => untilStored(agent, node));
  await write("early");
  const lost = await write("lost");
  const names = [...Deno.readDirSync(`${folder.path}/archive`)].map(({ name }) => name);
  const victim = names.filter((name) => name.startsWith("changes")).sort().at(-1)!;
  await write("late");
  assertEquals(JSON.parse(await view("/status")).status, "healthy");

  const bytes = await Deno.readFile(`${folder.path}/archive/${victim}`);
  await Deno.writeFile(`${folder.path}/archive/${victim}`, bytes.with(40, ~bytes[40]!));
  await agent.until("there is an event", async () => (await view("/events")).includes(`${victim} is damaged`));
  const status = await folder.run("status", ...statsOf(node));
  assertMatch(`${status.code} ${status.stdout}`, /^[1-9] degraded[^]*continuous backup has damage/);
  assertMatch(await view("/metrics"), /^dynomite_backup_fault_age_seconds{kind="damage"} \d/m);
  await untilSnapshots(2);
  await write("new");

  const steps = drill.replace("127.0.0.1:22222", statsOf(node).join(" ")).split("\n").map(programArguments);
  const results = await Array.fromAsync(steps.filter((step) => step !== undefined), (step) => folder.run(...step));
  assertEquals(results.map(({ code }) => code), [1, 1, 0, 0], JSON.stringify(results));
  const error = await folder.error("restore", "archive", "--at", lost, "--output=lost.rdb");
  const [, good] = /is damaged.*; the last good moment before it is (\S+)/.exec(error)!;
  for (const { stdout } of results.slice(0, 2)) assertStringIncludes(stdout, `last good moment before it is ${good}`);
  assertStringIncludes(await folder.output("restore", "archive", "--at", good!, "--output=good.rdb"), "saved 1 key");
  assertEquals(JSON.parse(await view("/status")).status, "healthy");
  await using target = await startEmbeddedNode();
  using copy = await RespClient.connect(target.port);
  await folder.output("restore", "dump.rdb", ...statsOf(target));
  await assertData(copy, await dataOf(client));

  await write("after the dismissal");
  await folder.output("backup", "--snapshot", ...statsOf(node));
  await untilSnapshots(3);
  await write("last");
  assert(agent.output.split("took a snapshot").length === 4, agent.output);
});
