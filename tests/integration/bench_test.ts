/** The benchmarks run and report results. With a few hundred requests each, the results themselves mean nothing. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { bench, BENCH_MAIN, figureOf } from "../support/bench.ts";
import { until, v8Flags } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, testWith } from "../support/real_servers.ts";

/** Process ids; empty without /proc. */
function childrenOf(pid: number): string[] {
  if (Deno.build.os !== "linux") return [];
  return [...Deno.readDirSync(`/proc/${pid}/task`)].flatMap(({ name }) =>
    Deno.readTextFileSync(`/proc/${pid}/task/${name}/children`).split(" ").filter((word) => word !== "")
  );
}

/** False for a zombie, too. */
function isAlive(pid: string): boolean {
  try {
    return !/\) [ZX] /.test(Deno.readTextFileSync(`/proc/${pid}/stat`));
  } catch {
    return false;
  }
}

const programs = ["redis-server", "redis-benchmark"];

testWith([...programs, LOOPBACK_ADDRESSES], "bench cluster_clients prints both kinds of clients in a row", async () => {
  const { rows } = await bench("cluster_clients", "--contenders", "a rack", "--commands", "GET", "--loads", "50x16");
  const row = rows.find((row) => row[1] === "a rack of two nodes")!;
  assertEquals(row.slice(4, 8).map((cell) => /^[\d,.]+$/.test(cell)), [true, true, true, true]);
});

testWith([...programs, LOOPBACK_ADDRESSES], "bench spanning prints the rates with one shard and with two", async () => {
  const { rows } = await bench("spanning");
  const row = rows.find((row) => row[1] === "MULTI INCR INCR EXEC")!;
  assertEquals(row.slice(2, 4).map((cell) => /^[\d,.]+$/.test(cell)), [true, true]);
});

testWith([LOOPBACK_ADDRESSES], "bench keep_together prints the jobs per second of BullMQ", async () => {
  const { rows } = await bench("keep_together");
  assertEquals(rows.filter((row) => /^[\d,.]+$/.test(row[2] ?? "")).map((row) => row[1]), ["before", "after"]);
});

if (Deno.build.os !== "windows") {
  Deno.test("bench regions prints the round trips of each choice, and what a lost region costs", async () => {
    const { rows } = await bench("regions");
    const head = rows.find((row) => row.includes("stretched"))!;
    const figure = (choice: string, name: string) =>
      figureOf(rows.find((row) => row[1]?.startsWith(name))![head.indexOf(choice)]);
    assert(figure("with a home", "write in another region") >= 60);
    assert(figure("stretched", "write in another region") >= 60);
    assertEquals(figure("stretched", "acknowledged writes missing"), 0);
  });
}

testWith(programs, "bench replicas compares three racks with Redis and its replicas", async () => {
  const { rows } = await bench(
    "replicas",
    "--commands",
    "SET 4 KB,BullMQ",
    "--contenders",
    "TLS,replicas,all nodes,in front,floor",
  );
  const measured = rows.filter((row) => row[1] === "SET 4 KB" && figureOf(row[4]) > 0).map((row) => row[2]);
  const names = [
    "Redis, AOF, TLS, WAITAOF",
    "Redis, AOF, TLS, WAIT 1",
    "Redis, 2 replicas",
    "floor",
    "floor with log",
    "floor with log and engine",
    "embedded, clients at all nodes",
    "Redis, 2 replicas, WAIT 1",
    "floor with Redis",
    "floor with log and Redis",
    "in front of Redis",
  ];
  assertEquals(measured, names);
  const jobs = rows.filter((row) => row[1] === "BullMQ jobs" && parseInt(row[3]!) > 0).map((row) => row[2]);
  assertEquals(jobs, ["Redis, 2 replicas", "in front of Redis"]);
});

testWith(programs, "bench replicas spreads a mixed load over all nodes", async () => {
  const { rows } = await bench("replicas", "--commands", "at all nodes", "--contenders", "standard,AOF");
  const measured = rows.filter((row) => row[1] === "10% writes, at all nodes" && figureOf(row[4]) > 0);
  assertEquals(measured.map((row) => row[2]), ["standard cluster", "standard, faster options", "Redis, AOF"]);
});

testWith(["memcached"], "bench replicas compares a Memcached cluster with Memcached", async () => {
  const { rows } = await bench("replicas", "--commands", "GET 4 KB", "--contenders", "Memcached");
  const measured = rows.filter((row) => row[1] === "GET 4 KB" && figureOf(row[4]) > 0).map((row) => row[2]);
  assertEquals(measured, ["Memcached cluster", "Memcached, one copy"]);
});

testWith(programs, "bench transfers prints an import and a backup of each size", async () => {
  const { rows } = await bench("transfers");
  assertEquals(rows.filter((row) => row[2] === "100").map((row) => row[1]), ["import", "backup", "import", "backup"]);
});

testWith(programs, "bench single prints a row for every contender and command", async () => {
  const { rows, progress } = await bench("single", "--commands", "PING_BULK,SET", "--contenders", "node");
  assertEquals(progress.length, 3 * 2, "a line for each load and command");
  for (const command of ["PING_BULK", "SET"]) {
    for (const through of ["Redis, direct", "this node, Redis", "this node, embedded"]) {
      const found = rows.filter((row) => row[1] === command && row[2] === through);
      assertEquals(found.length, 3, `a row of ${command} through ${through} for each of the three loads`);
    }
  }
});

testWith(programs, "bench measures clusters of two and three racks, and writes the report to a file", async () => {
  const output = await Deno.makeTempFile({ suffix: ".md" });
  try {
    const names = ["two_racks", "two_racks_write_quorum", "two_racks_quorum", "three_racks"];
    const { rows } = await bench(
      // The first two.
      "cluster",
      ...names.slice(2),
      ...["--commands", "SET,GET", "--contenders", "node", "--output", output],
    );
    for (const command of ["SET", "GET"]) {
      const found = rows.filter((row) => row[1] === command && row[2] === "this node, Redis");
      assertEquals(found.length, names.length * 3);
      assert(found.every((row) => / of /.test(row[7]!)), "the CPU time of one node and of all");
    }
    const file = await Deno.readTextFile(output);
    for (const name of names) assertStringIncludes(file, `## ${name}\n`);
  } finally {
    await Deno.remove(output);
  }
});

testWith(
  ["redis-benchmark"],
  "bench ordered compares it with leaderless, at the primary and at another node",
  async () => {
    const { rows } = await bench(
      "ordered",
      "--contenders",
      "2 embedded",
      "--commands",
      "dc_one SET",
      "--loads",
      "50x16",
    );
    const measured = rows.filter((row) => row[2] === "SET");
    assertEquals(measured.map((row) => row[1]!.split(", ").at(-1)), ["the primary", "another node"]);
    for (const row of measured) assert(figureOf(row[3]) > 0 && figureOf(row[5]) > 0, "a rate of each");
  },
);

testWith(["redis-server"], "bench transactions measures one node and a rack of two", async () => {
  const { rows } = await bench("transactions", "--commands", "MULTI INCR,WATCH", "--loads", "50x16");
  for (const command of ["MULTI INCR EXEC", "WATCH GET MULTI SET EXEC"]) {
    const contenders = rows.filter((row) => row[1] === command).map((row) => row[2]);
    assertEquals(contenders, ["Redis, direct", "this node, Redis", "this node, embedded", "two nodes, Redis"]);
  }
});

testWith(programs, "bench --baseline compares with the checkout in another folder", async () => {
  const root = new URL("../..", import.meta.url).pathname;
  const { rows } = await bench("single", "--baseline", root, "--commands", "SET", "--loads", "50x1");
  for (const through of ["baseline, Redis", "baseline, embedded"]) {
    assertEquals(rows.filter((row) => row[1] === "SET" && row[2] === through).length, 1);
  }
  const [first, second] = rows.filter((row) => row[1] === "SET" && /^\d+\.\d+ \(/.test(row[2]!));
  assert(first !== undefined && second !== undefined, "a ratio for each data store");
});

testWith(programs, "bench single reports finished rounds when it is interrupted, and stops its servers", async () => {
  const child = new Deno.Command(Deno.execPath(), {
    args: [
      ...["run", "-A", ...v8Flags, BENCH_MAIN, "single"],
      ...["--contenders", "node, Redis", "--commands", "PING_BULK,SET", "--quick", "--rounds", "1000"],
    ],
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  const stdout = new Response(child.stdout).text();
  let progress = "";
  let servers: readonly string[] = [];
  for await (const text of child.stderr.pipeThrough(new TextDecoderStream())) {
    const before = progress;
    progress += text;
    const firstRound = /round 1 .*\n/;
    if (!firstRound.test(progress) || firstRound.test(before)) continue;
    servers = childrenOf(child.pid);
    child.kill("SIGINT");
  }
  assertEquals((await child.status).code, 1);
  assertStringIncludes(await stdout, "was interrupted");
  if (Deno.build.os === "linux") assert(servers.length >= 3, "Redis and two nodes");
  await until("its servers are gone", () => !servers.some(isAlive));
});
