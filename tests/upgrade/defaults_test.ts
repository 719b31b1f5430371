/** A cluster of 0.7 gets today's `data_store_sync` and `read_lease`, unless its operator has set them. */
import { assertEquals, assertMatch } from "@std/assert";
import { configBody } from "../../core/reports/admin_bodies.ts";
import { parse } from "valibot";
import type { Machine } from "../support/cluster/machine.ts";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { PREVIOUS_RELEASE, testWithRelease } from "../support/releases.ts";

const JOIN = "--data node.db --join a.example --secret 0123456789abcdef";

/** The node's `data_store_sync` and `read_lease`. */
async function valuesOf(node: Machine): Promise<string> {
  const { options } = parse(configBody, JSON.parse((await node.fetch("/config")).body));
  return ["data_store_sync", "read_lease"].map((key) => options.find(({ name }) => name === key)!.value).join(" ");
}
async function upgrade(node: Machine): Promise<void> {
  assertEquals(await node.stop(), 0);
  await node.start("--data node.db").ready();
}

testWithRelease(PREVIOUS_RELEASE, [], "upgraded and joining nodes fsync, and use no lease", async ({ program }) => {
  await using machines = new RealCluster();
  const [a, b, c] = [..."abc"].map((letter) => machines.get(letter)) as [Machine, Machine, Machine];
  await machines.explain(async () => {
    for (const node of [a, b]) await node.start(`--host ${node.name} ${JOIN}`, program).ready();
    await c.start(`--host c.example ${JOIN}`).ready();
    assertEquals(await Promise.all([a, b, c].map(valuesOf)), ["normal true", "normal true", "full false"]);
    for (const node of [a, b]) {
      await node.succeed("healthcheck --safe-to-stop --wait=60");
      assertMatch(await c.succeed("status"), /^healthy: /);
      await upgrade(node);
    }
    assertEquals(await Promise.all([a, b, c].map(valuesOf)), Array(3).fill("full false"));
    await a.reports("healthy: dc1 has 3 nodes and 3 copies of each key");
  });
});

testWithRelease(PREVIOUS_RELEASE, [], "an upgrade keeps what flags have set", async ({ program }) => {
  await using machines = new RealCluster();
  const [a, b] = [machines.get("a"), machines.get("b")];
  await machines.explain(async () => {
    await a.start(`--host a.example ${JOIN} --set data_store_sync=normal --set read_lease=true`, program).ready();
    await b.start(`--host b.example ${JOIN}`, program).ready();
    for (const node of [a, b]) await upgrade(node);
    // The second node's file doesn't say whether an operator has set the lease that it inherited.
    assertEquals(await Promise.all([a, b].map(valuesOf)), ["normal true", "normal false"]);
  });
});

testWithRelease(PREVIOUS_RELEASE, [], "an upgrade and a join keep what config set has set", async ({ program }) => {
  await using machines = new RealCluster();
  const [a, b] = [machines.get("a"), machines.get("b")];
  await machines.explain(async () => {
    await a.start(`--host a.example ${JOIN}`, program).ready();
    for (const value of ["data_store_sync=normal", "read_lease=true"]) await a.succeed(`config set ${value}`);
    await b.start(`--host b.example ${JOIN}`).ready();
    await upgrade(a);
    assertEquals(await Promise.all([a, b].map(valuesOf)), ["normal true", "normal true"]);
  });
});
