import { assertEquals, assertStrictEquals } from "@std/assert";
import {
  BASE_VERSION,
  formatVersion,
  OWN_VERSION,
  PREVIOUS_VERSION,
} from "../../../../../core/contracts/cluster_version.ts";
import {
  type AnnouncedVersion,
  BASE_VOTE,
  foundingVote,
  nextVote,
  UNVERSIONED,
  type UpgradeNode,
} from "../../../../../core/replication/cluster/upgrade.ts";
import denoJson from "../../../../../deno.json" with { type: "json" };

const ACCEPTED = { accepted: OWN_VERSION, agreed: BASE_VERSION };
const AGREED = { accepted: OWN_VERSION, agreed: OWN_VERSION };
const nodeWith = (version: Partial<AnnouncedVersion> = {}): UpgradeNode => ({
  version: { ...UNVERSIONED, program: OWN_VERSION, ...version },
  isReady: true,
  isVoter: true,
});
const [upgraded, old, held] = [nodeWith(), nodeWith(UNVERSIONED), nodeWith({ isHeld: true })];
const [down, accepted] = [{ ...upgraded, isReady: false }, nodeWith(ACCEPTED)];

Deno.test("OWN_VERSION is the program's release", () => {
  assertEquals(formatVersion(OWN_VERSION), denoJson.version.replace(/\.\d+$/, ""));
  assertEquals(PREVIOUS_VERSION, OWN_VERSION - 1);
});

Deno.test("foundingVote() accepts the previous release despite a hold, unless a founder needs an earlier one", () => {
  const previous = nodeWith({ program: PREVIOUS_VERSION });
  for (const third of [held, down, previous, nodeWith({ program: OWN_VERSION + 1, isHeld: true })]) {
    assertEquals(foundingVote(BASE_VOTE, [upgraded, held, third]), { ...BASE_VOTE, accepted: PREVIOUS_VERSION });
  }
  for (const third of [old, { ...down, version: undefined }, nodeWith({ program: 6, isHeld: true })]) {
    assertStrictEquals(foundingVote(BASE_VOTE, [upgraded, held, third]), BASE_VOTE);
  }
  assertStrictEquals(foundingVote(BASE_VOTE, [upgraded, upgraded]), BASE_VOTE);
  assertStrictEquals(foundingVote(ACCEPTED, [accepted, held]), ACCEPTED);
});

Deno.test("nextVote() rises to the oldest release of a mixed cluster, and a hold stops that too", () => {
  const previous = nodeWith({ program: PREVIOUS_VERSION });
  assertStrictEquals(nextVote(BASE_VOTE, [upgraded, previous, old], false), BASE_VOTE);
  assertStrictEquals(nextVote(BASE_VOTE, [held, previous, previous], false), BASE_VOTE);
  assertEquals(nextVote(BASE_VOTE, [upgraded, upgraded, previous], false).accepted, PREVIOUS_VERSION);
});

Deno.test("nextVote() accepts a release only when all nodes are ready and run it", () => {
  for (const third of [old, down, { ...down, version: undefined }, { ...old, isVoter: false }]) {
    assertStrictEquals(nextVote(BASE_VOTE, [upgraded, upgraded, third], true), BASE_VOTE);
  }
  assertEquals(nextVote(BASE_VOTE, [upgraded, upgraded, nodeWith({ program: OWN_VERSION + 1 })], false), ACCEPTED);
});

Deno.test("nextVote() obeys a hold until an operator overrides it at any node", () => {
  assertStrictEquals(nextVote(BASE_VOTE, [upgraded, upgraded, held], false), BASE_VOTE);
  assertEquals(nextVote(BASE_VOTE, [upgraded, upgraded, held], true), ACCEPTED);
  assertEquals(nextVote(BASE_VOTE, [held, accepted, down], false), ACCEPTED);
  assertStrictEquals(nextVote(BASE_VOTE, [held, accepted, old], false), BASE_VOTE);
});

Deno.test("nextVote() agrees once a majority of the voters has stored the version, and never goes back", () => {
  const learner = { ...accepted, isVoter: false };
  assertStrictEquals(nextVote(ACCEPTED, [accepted, upgraded, upgraded, learner, learner], false), ACCEPTED);
  assertStrictEquals(nextVote(ACCEPTED, [accepted, accepted, upgraded, upgraded], false), ACCEPTED);
  assertEquals(nextVote(ACCEPTED, [accepted, accepted, old], false), AGREED);
  assertEquals(nextVote(BASE_VOTE, [held, nodeWith(AGREED), down], false), AGREED);
  assertStrictEquals(nextVote(AGREED, [held, old, old], false), AGREED);
});
