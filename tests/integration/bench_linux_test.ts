/** The benchmarks that need Linux run and report results. */
import { assertEquals } from "@std/assert";
import { lifeSteps } from "../bench/life.ts";
import { bench, figureOf } from "../support/bench.ts";
import { NAMESPACES, REFERENCE, testWith } from "../support/real_servers.ts";

const programs = ["redis-server", "redis-benchmark"];

if (Deno.build.os === "linux") {
  testWith(programs, "bench workers prints what it measured, and what it calculates for more cores", async () => {
    const { rows } = await bench("workers", "--commands", "SET");
    const found = rows.filter((row) => row[1] === "SET");
    assertEquals(found.map(({ length }) => length - 2), [7, 7, 7, 8]);
    assertEquals(found[2]![3], "two workers, cluster clients");
  });

  testWith(programs, "bench many_keys prints the memory of Redis and of the embedded engine", async () => {
    const { rows } = await bench("many_keys");
    assertEquals(rows.filter((row) => figureOf(row[4]) > 0).map((row) => row[1]), ["Redis", "embedded"]);
  });

  testWith(programs, "bench encryption prints the CPU time of two backup agents", async () => {
    const { rows } = await bench("encryption");
    assertEquals(rows.filter((row) => /^\d+, \d+ \(/.test(row[2] ?? "")).length, 2);
  });

  testWith(programs, "bench life takes a cluster through all its steps", async () => {
    const { rows } = await bench("life");
    assertEquals(rows.filter((row) => figureOf(row[6]) > 0).map((row) => row[2]), [...lifeSteps]);
  });

  testWith([...programs, "memcached"], "bench large_values stores and reads a value in each datastore", async () => {
    const { rows } = await bench("large_values");
    assertEquals(rows.filter((row) => figureOf(row[4]) > 0).length, 20);
    assertEquals(rows.filter((row) => figureOf(row[5]) >= 0).length, 6);
  });

  testWith([NAMESPACES, "nft"], "bench datacenters counts the bytes between two datacenters", async () => {
    const { rows } = await bench("datacenters");
    assertEquals(rows.filter((row) => figureOf(row[3]) > 0).length, 4);
  });

  testWith([REFERENCE], "bench shapes says whether each target holds", async () => {
    const { rows } = await bench("shapes", "--groups", "memory,large", "--commands", "200 ids,`KEYS,`LLEN");
    const targets = rows.filter((row) => /^(yes|\*\*no\*\*)$/.test(row[4] ?? ""));
    assertEquals(targets.map((row) => row[3]), ["1.25", "1", "3", "3"]);
  });

  testWith(["redis-server", "memcached"], "bench hit_rates prints a row for each cache", async () => {
    const { rows } = await bench("hit_rates", "--nodes", "3");
    assertEquals(rows.filter((row) => /^[\d.]+$/.test(row[5] ?? "")).length, 6);
  });

  Deno.test("bench beyond_memory reads all values back after each step", async () => {
    const { rows } = await bench("beyond_memory");
    assertEquals(rows.filter((row) => /^[\d.]+$/.test(row[3] ?? "")).length, 8);
  });
}
