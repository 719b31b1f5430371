import { assertEquals } from "@std/assert";
import { type Choices, generate, longScenarios } from "./plan.ts";
import { simulate } from "./simulate.ts";

for (const [name, plan] of Object.entries(longScenarios)) {
  Deno.test(`a healthy majority serves: ${name}`, async () => {
    const { violations } = await simulate(plan, 1);
    assertEquals(violations, [], `more: deno task sim liveness --scenario ${name} --trace`);
  });
}

const rareRuns: [name: string, seed: number, choices: Choices][] = [
  ["a follower has more to do than its saturated primary", 198, {}],
  ["each worker has its own streams to an unhealthy machine", 1238, {}],
  ["only other workers have lost their links to an unhealthy one", 1398, {}],
  ["a slow follower catches up just long enough for a join to begin", 1152, {}],
  ["a starved node would lead a removal, and take the keys of the node that leaves", 6028, {}],
  ["a slow node and a deaf one have equally many bad links", 6208, {}],
  ["the messages of a node with a bad network never leave it", 7267, {}],
  ["to a node with a bad network, all others seem to be behind", 9057, {}],
  ["a flapping follower is the first to offer itself as a relay", 9090, {}],
  ["a starved node catches up just long enough for a join's second step", 9230, {}],
  ["requests are queued on the links of a former primary", 12, { fault: "low-bandwidth", role: "primary" }],
  ["a pause is announced on a congested link", 13, { fault: "low-bandwidth", role: "primary" }],
  ["only one follower learns of a resignation", 8, { fault: "packet-loss", role: "primary", load: "busy" }],
  ["large requests break one relay after the other", 3, { fault: "large-packets-dropped", layout: "workers" }],
  ["the leader of a ring change is cut off after one node has paused", 1, {
    fault: "large-packets-dropped",
    role: "primary",
  }],
];
for (const [name, seed, choices] of rareRuns) {
  Deno.test(`a healthy majority serves: ${name}`, async () => {
    assertEquals((await simulate(generate(seed, choices), seed)).violations, []);
  });
}
