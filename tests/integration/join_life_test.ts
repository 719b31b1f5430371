/** The life of a cluster of nodes with `--host`, with one command for each step, while a client writes. */
import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { CheckedLoad } from "../support/checked_load.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { NamespaceCluster } from "../support/cluster/namespaces.ts";
import { NAMESPACES, testWith } from "../support/real_servers.ts";

const healthy = (nodes: number) => `healthy: dc1 has ${nodes} nodes and 3 copies of each key`;

testWith([NAMESPACES], "three nodes grow to seven, shrink, move and get a datacenter, and lose nothing", async () => {
  await using network = await NamespaceCluster.create();
  await network.explain(async () => {
    const a = await network.addMachine("a.example");
    await a.start("--host a.example --data node.db --password pw --token t0ken").ready();
    const printed = /run there: dynomite (.*)/.exec(a.output)![1]!;
    const join = async (name: string, flags = "", line = printed) => {
      const machine = await network.addMachine(name);
      Deno.copyFileSync(`${a.disk}/node.db.secret`, `${machine.disk}/node.db.secret`);
      await machine.start(line.replace("HOST", name) + flags).ready();
      return machine;
    };
    await using load = new CheckedLoad([a], "pw");
    const [b, c] = [await join("b.example"), await join("c.example")];
    await c.reports(healthy(3));
    assertEquals(load.errors, []);

    load.machines = [a, b, c];
    for (const [victim, survivor] of [[a, b], [b, c], [c, a]] as const) {
      await victim.stop("SIGKILL");
      await load.check(survivor);
      await victim.start("--data node.db").ready();
    }

    load.errors.length = 0;
    const further = await Promise.all(["d", "e", "f", "g"].map((name) => join(`${name}.example`)));
    let nodes: readonly Machine[] = load.machines = [a, b, c, ...further];
    await b.reports(healthy(7));
    await load.check(further[0]!);
    assertEquals(load.errors, []);

    const inRack = (rack: number) => nodes.filter(({ output }) => output.includes(`place    dc1/rack${rack},`));
    assertEquals([1, 2, 3].map((rack) => inRack(rack).length), [3, 2, 2]);
    assertMatch(await b.succeed("remove a.example --dry-run --data node.db"), /from a.example:8101 to /);
    // The two others of its rack are then uneven, until one has taken further tokens.
    for (const leaving of [a, inRack(1)[1]!, inRack(2)[1]!, c]) {
      await b.succeed(`remove ${leaving.name} --data node.db`);
      nodes = load.machines = nodes.filter((node) => node !== leaving);
      assertEquals(await leaving.stop(), 0);
      await b.reports(healthy(nodes.length));
    }
    await load.check(b);
    assertStringIncludes((await b.run("remove b.example --data node.db")).stderr, "is the last node of dc1/rack2");

    await Promise.all(nodes.map((node) => node.stop("SIGKILL")));
    nodes = load.machines = await Promise.all(nodes.map(({ disk }, i) => network.addMachine(`new${i}.example`, disk)));
    await Promise.all(
      nodes.map((node) => node.start(`--data node.db --host ${node.name} --join new0.example`).ready()),
    );
    await nodes[1]!.reports(healthy(3));
    await load.check(nodes[2]!);

    const remote = await join("far.example", " --datacenter dc2", printed.replace("a.example", "new1.example"));
    load.machines = [remote];
    await load.check(remote);
    await load[Symbol.asyncDispose]();
    assertStringIncludes(await remote.succeed("verify --data node.db"), "all replicas of 64 keys are equal");
  });
});
