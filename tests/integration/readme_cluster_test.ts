/** What the README promises of one node and of its cluster. Only the test with redis-cli needs more than Deno. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { Queue, Worker } from "bullmq";
import { CheckedLoad } from "../support/checked_load.ts";
import { startReadmeCluster } from "../support/cluster/documented.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { freePort, until } from "../support/program.ts";
import { startProcess, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { runTool } from "../support/run_tool.ts";

const healthy = (nodes: number) => `healthy: dc1 has ${nodes} nodes and 3 copies of each key`;

/** Three machines, beginning with that of the primary. */
async function primaryFirst(machines: readonly Machine[]): Promise<[Machine, Machine, Machine]> {
  for (const [i, machine] of machines.entries()) {
    if (!/<- queried node +primary of/.test(await machine.succeed("describe"))) continue;
    return [machine, machines[(i + 1) % 3]!, machines[(i + 2) % 3]!];
  }
  throw new Error("no node is the primary");
}

Deno.test("deno task start runs a node from the sources", async () => {
  const port = freePort();
  const ports = [`--port=${port}`, `--stats-port=${freePort()}`, `--set=dyn_listen=127.0.0.1:${freePort()}`];
  // A task runs in the repository.
  const args = ["task", "start", "--servers=embedded", ...ports];
  const command = { program: Deno.execPath(), args, endSignal: "SIGTERM" } as const;
  await using _node = await startProcess(command, "is ready");
  using client = await RespClient.connect(port);
  assertEquals((await client.call("SET", "greeting", "hello")).text, "OK");
  assertEquals((await client.call("GET", "greeting")).text, "hello");
});

Deno.test("the README's cluster loses no write when its primary is killed and a fourth node joins", async () => {
  await using machines = await startReadmeCluster();
  await machines.explain(async () => {
    const joining = /run there: dynomite (.*)/.exec(machines.get("a").output)![1]!;
    await using load = new CheckedLoad(machines.nodes);
    await load.check(machines.get("c"));
    assertEquals(load.errors, []);

    const [primary, second] = await primaryFirst(machines.nodes);
    await primary.stop("SIGKILL");
    await load.check(second);
    await primary.start("--data node.db").ready();
    await second.reports(healthy(3));

    const fourth = machines.get("d");
    Deno.copyFileSync(`${primary.disk}/secret.txt`, `${fourth.disk}/FILE`);
    await fourth.start(joining.replace("HOST", fourth.name)).ready();
    await fourth.reports(healthy(4));
    await load.check(fourth);
    await load[Symbol.asyncDispose]();
    assertStringIncludes(await fourth.succeed("verify"), "all replicas of 64 keys are equal");
  });
});

Deno.test("the README's cluster runs each job of BullMQ once while its primary is killed", async () => {
  await using machines = await startReadmeCluster();
  await machines.explain(async () => {
    const [primary, second, third] = await primaryFirst(machines.nodes);
    const at = ({ host, port }: Machine) => ({ connection: { host, port } });
    await using cleanup = new AsyncDisposableStack();
    const ran: number[] = [];
    const queue = cleanup.adopt(new Queue<number>("jobs", at(second)), (queue) => queue.close());
    for (const machine of [second, third]) {
      const worker = new Worker<number>("jobs", ({ data }) => Promise.resolve(ran.push(data)), at(machine));
      cleanup.defer(() => worker.close());
    }
    const jobs = Array.from({ length: 200 }, (_, number) => number);
    for (const number of jobs) {
      if (number === 50) await until("the workers run", () => ran.length > 0);
      await Promise.all([queue.add("task", number), number === 100 && primary.stop("SIGKILL")]);
    }
    await until("all jobs are completed", async () => await queue.getCompletedCount() === jobs.length);
    assertEquals(ran.toSorted((a, b) => a - b), jobs);
  });
});

testWith(["redis-cli"], "the README's cluster answers redis-cli while its primary is killed", async () => {
  await using machines = await startReadmeCluster();
  await machines.explain(async () => {
    const [primary, second, third] = await primaryFirst(machines.nodes);
    const cli = async ({ port }: Machine, line: string) =>
      (await runTool("redis-cli", ["-p", String(port), ...line.split(" ")])).stdout;
    const counting = cli(second, "-r 300 -i 0.01 incr visits");
    await until("it has begun", async () => Number(await cli(third, "get visits")) > 0);
    await primary.stop("SIGKILL");
    assertEquals(await counting, Array.from({ length: 300 }, (_, i) => `${i + 1}\n`).join(""));
    assertEquals(await cli(third, "incr visits"), "301\n");
  });
});
