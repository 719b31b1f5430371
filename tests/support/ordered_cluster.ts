/** Runs a test of `replication: ordered` with the embedded engine, and with Redis servers. */
import { racks, SimCluster, type SimClusterOptions } from "./sim_cluster.ts";

/** Returns a cluster whose replica sets have logs. */
export type StartOrdered = (
  locations?: ReturnType<typeof racks>,
  conf?: SimClusterOptions["conf"],
  delayMs?: number,
) => Promise<SimCluster>;

export function testOrdered(name: string, body: (start: StartOrdered) => Promise<void>): void {
  for (const hasRedis of [false, true]) {
    Deno.test(`${name} (${hasRedis ? "Redis" : "embedded"})`, () =>
      body(async (locations = racks(3), conf = {}, delayMs = 1) => {
        const options = { seed: 5, delayMs, hasRedis, conf: { replication: "ordered", ...conf } } as const;
        const cluster = await SimCluster.start(locations, options);
        await cluster.clock.run(3000);
        return cluster;
      }));
  }
}
