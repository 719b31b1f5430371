/** A datacenter whose nodes are stopped while another one still lacks its writes. */
import { assertEquals, assertMatch } from "@std/assert";
import type { Machine } from "../operator/machine.ts";
import { testInRegions } from "./regions.ts";
import { check, countAt, fill, slowDown } from "./slow_link.ts";

for (const [count, pauseMs] of [[1, 0], [3, 0], [3, 20]] as const) {
  testInRegions(`a clean stop sends the last writes over a slow link (nodes: ${count}, ${pauseMs} ms apart)`, {
    nodes: { eu: count, us: 1 },
    hasPackets: true,
  }, async (world) => {
    const [eu, us] = [world.in("eu"), world.in("us")[0]!];
    slowDown(world, "eu", "us");
    const keys = await fill(world, eu[0]!, "a", 400);
    await world.sleep(4000);
    assertMatch(await check(us, "/readyz?max_lag=1s"), /^this datacenter is [\d.]+ s behind eu; max_lag is 1.0 s$/);
    assertEquals([await check(us, "/readyz?max_lag=1m"), await check(us, "/readyz")], ["OK", "OK"]);
    assertMatch(await check(us, "/readyz?max_lag=5"), /^max_lag: expected a positive integer and ms, s, m or h/);
    assertMatch(await check(eu[0]!, "/safe_to_stop"), count === 1 ? /^us still lacks \d+ writes/ : /^OK$/);
    // The primary goes first, so that the others have to elect a new one.
    const order = eu.toSorted((a, b) => Number(isPrimary(b)) - Number(isPrimary(a)));
    const stops = [];
    for (const machine of order) {
      stops.push(world.timed(() => machine.stop()));
      if (pauseMs > 0) await world.sleep(pauseMs);
    }
    const [[, firstRoundTrips]] = await Promise.all(stops) as [[void, number]];
    assertEquals(await countAt(us, keys), 400);
    assertEquals(firstRoundTrips < 20, pauseMs > 0, "only a node that the majority needs waits");
  });
}

function isPrimary({ node }: Machine): boolean {
  return node!.logs.status.replicas.some(({ isPrimary }) => isPrimary);
}
