/** conf/deploy/copy-data-file.sh, while the engine writes, begins files and deletes old ones. */
import { assert, assertEquals } from "@std/assert";
import { EmbeddedRedis } from "../support/embedded_redis.ts";
import { testWith } from "../support/real_servers.ts";
import { runTool } from "../support/run_tool.ts";
import { Folder } from "../support/transfers.ts";

const script = new URL("../../conf/deploy/copy-data-file.sh", import.meta.url).pathname;
const KEYS = 200;

testWith(["sh"], "a data file that is copied while it is used has the data of one moment", async () => {
  await using folder = new Folder();
  const path = `${folder.path}/my node.db`;
  await using redis = new EmbeddedRedis(path);
  const value = "x".repeat(5000);
  let count = 0;
  const write = () => redis.args("MSET", `key${count % KEYS}`, `${count} ${value}`, "count", `${++count}`);
  while (count < KEYS) write();
  for (let copy = 0; copy < 5; copy++) {
    const before = count;
    let isDone = false;
    const copying = runTool("sh", [script, path, `${folder.path}/${copy}`]).finally(() => isDone = true);
    for (let round = 0; !isDone; round++) {
      for (let i = 0; i < 20; i++) write();
      if (round % 20 === copy) redis.engine.file!.compact();
      redis.engine.maintain();
      await new Promise((resolve) => setTimeout(resolve, 2));
    }
    const { code, stderr } = await copying;
    assertEquals(code, 0, stderr);
    await using copied = new EmbeddedRedis(`${folder.path}/${copy}/my node.db`);
    const last = Number(copied.run("GET count"));
    assert(last >= before, `${last} writes, expected ${before} or more`);
    for (let i = last - KEYS; i < last; i++) assertEquals(copied.run(`GET key${i % KEYS}`), `${i} ${value}`);
  }
  assertEquals(folder.names.filter((name) => name.includes("links")), []);
});

testWith(["sh"], "the copy of a node with --host has its node file, which only the owner can read", async () => {
  await using folder = new Folder();
  for (const name of ["node.db", "node.db.cluster"]) Deno.writeTextFileSync(`${folder.path}/${name}`, name);
  assertEquals((await runTool("sh", [script, `${folder.path}/node.db`, `${folder.path}/copy`])).code, 0);
  const copy = `${folder.path}/copy/node.db.cluster`;
  assertEquals([Deno.readTextFileSync(copy), Deno.statSync(copy).mode! & 0o777], ["node.db.cluster", 0o600]);
});
