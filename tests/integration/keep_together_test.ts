/** The commands of docs/operate/keep-together.md. */
import { assertEquals, assertMatch } from "@std/assert";
import { Machine } from "../support/cluster/machine.ts";
import { connectToWorker } from "../support/cluster/workers.ts";
import { runProgram, until } from "../support/program.ts";

const keys = Array.from({ length: 50 }, (_, i) => `bull:mail:${i}`);

Deno.test("dynomite keep-together", { ignore: Deno.build.os !== "linux" }, async (t) => {
  await using machine = new Machine();
  await machine.startWith({ workers: 2 });
  using client = await connectToWorker(machine, 2);
  await client.call("MSET", ...keys.flatMap((key) => [key, 1]));
  const run = async (...args: string[]) => {
    const { code, stdout, stderr } = await runProgram([...args, `127.0.0.1:${machine.statsPort}`], machine.disk);
    return `${code} ${(code === 0 ? stdout : stderr).trim()}`;
  };
  const countOwners = async (query = "") => {
    const bodies = await Promise.all(keys.map((key) => machine.fetch(`/owner?key=${key}${query}`)));
    return new Set(bodies.map(({ body }) => JSON.parse(body).owners[0].port)).size;
  };

  await t.step("is named by top and the log", async () => {
    await until("the first worker has the advice of the second", async () => {
      await client.pipeline(Array(20).fill(["MSETNX", ...keys.slice(0, 10).flatMap((key) => [key, 2])]));
      return (await machine.fetch("/topology")).body.includes("keep-together");
    }, 60_000);
    for (const text of [await run("top", "--once"), machine.log]) {
      assertMatch(text, /dynomite keep-together bull:mail:$/m);
    }
  });
  await t.step("moves the keys of a prefix and of a database, lists them, and undoes it", async () => {
    assertMatch(await run("keep-together", "bull:mail:"), /^0 .*"bull:mail:" are on one shard$/s);
    assertEquals(await countOwners(), 1);
    assertMatch(await run("keep-together", "--db", "1"), /^0 .*database 1 are on one shard$/s);
    assertEquals(
      await run("keep-together", "--list"),
      '0 the keys of database 1 are on one shard\nthe keys that begin with "bull:mail:" are on one shard',
    );
    assertMatch(await run("keep-together", "bull:mail:", "--undo"), /^0 .* are spread over the nodes$/s);
    assertEquals([await countOwners(), await countOwners("&db=1")], [2, 1]);
    assertEquals((await client.call("EXISTS", ...keys)).text, "50");
  });
  await t.step("says what is wrong with its arguments", async () => {
    assertMatch(await run("keep-together", ""), /^1 .*expected PREFIX/);
    assertMatch(await run("keep-together", "--db", "99"), /^1 .*db: expected an integer from 0 to \d+, got "99"/);
    assertMatch(await run("keep-together", "x".repeat(257)), /^1 .*expected 1 to 256 bytes/);
    assertEquals(await run("keep-together", "ü &", "--undo"), `0 the keys that begin with "ü &" aren't kept together`);
  });
});
