import { assertEquals, assertStrictEquals } from "@std/assert";
import { BASE_VERSION, formatVersion, OWN_VERSION } from "../../../../../core/contracts/cluster_version.ts";
import {
  type AnnouncedVersion,
  BASE_VOTE,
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
