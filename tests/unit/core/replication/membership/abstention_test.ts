import { assertEquals } from "@std/assert";
import { NO_CONFIG } from "../../../../../core/replication/cluster/cluster_config.ts";
import { findAbstaining } from "../../../../../core/replication/membership/membership_view.ts";
import { restingFor } from "../../../../../core/replication/membership/next_config.ts";
import type { TopologyNode } from "../../../../../core/ring/topology.ts";

/** Each letter is a member of that datacenter. A capital one is down. */
function membersOf(letters: string): TopologyNode[] {
  return [...letters].map((name) => ({ name, datacenter: name.toLowerCase() }) as TopologyNode);
}

Deno.test("findAbstaining() leaves out the resting datacenters if three members remain", () => {
  for (
    const [members, changing, resting, expected] of [
      ["eeeuuu", undefined, [], ""],
      ["eeeuuu", "u", [], "u"],
      ["eeeuuu", undefined, ["e"], "eee"],
      ["eeeuuu", "u", ["e"], "eee"],
      ["eeeuuu", "e", ["e"], "eee"],
      ["eeeuuuaa", "u", ["e"], "eeeuu"],
      ["eeeuu", undefined, ["e"], ""],
      ["eeeuu", "e", ["e"], "ee"],
      ["eee", undefined, ["e"], ""],
    ] as const
  ) {
    const abstaining = findAbstaining(membersOf(members), changing, resting).map(({ name }) => name).join("");
    assertEquals(abstaining, expected, JSON.stringify([members, changing, resting]));
  }
});

Deno.test("restingFor() changes the resting datacenters only if the members that are up remain a quorum", () => {
  for (
    const [members, agreed, wanted, expected] of [
      ["eeeuuu", undefined, ["e"], ["e"]],
      ["eeeuuU", undefined, ["e"], ["e"]],
      ["eeeuUU", undefined, ["e"], undefined],
      ["eeeuuu", ["e"], [], undefined],
      ["EEEuuu", ["e"], [], ["e"]],
      ["eeeuuu", ["e"], undefined, ["e"]],
    ] as const
  ) {
    const voters = membersOf(members).map((node) => ({
      node,
      vote: node.name === node.datacenter ? { promised: 0, isDurable: true } : undefined,
      isSelf: false,
      isForceRemoved: false,
      abstains: false,
    }));
    assertEquals(restingFor({ config: { ...NO_CONFIG, resting: agreed }, voters }, wanted), expected, members);
  }
});
