import { assertEquals, assertStrictEquals } from "@std/assert";
import {
  Feature,
  formatVersion,
  OWN_VERSION,
  PREVIOUS_VERSION,
} from "../../../../../core/contracts/cluster_version.ts";
import {
  type AnnouncedVersion,
  BASE_VOTE,
  nextVote,
  type UpgradeNode,
} from "../../../../../core/replication/cluster/upgrade.ts";
import denoJson from "../../../../../deno.json" with { type: "json" };

const PREVIOUS = { accepted: PREVIOUS_VERSION, agreed: PREVIOUS_VERSION };
const ACCEPTED = { accepted: OWN_VERSION, agreed: PREVIOUS_VERSION };
const AGREED = { accepted: OWN_VERSION, agreed: OWN_VERSION };
const nodeWith = (version: Partial<AnnouncedVersion> = {}): UpgradeNode => ({
  version: { ...PREVIOUS, program: OWN_VERSION, isHeld: false, ...version },
  isReady: true,
  isVoter: true,
});
const [upgraded, old, held] = [nodeWith(), nodeWith({ program: PREVIOUS_VERSION }), nodeWith({ isHeld: true })];
const [down, accepted] = [{ ...upgraded, isReady: false }, nodeWith(ACCEPTED)];

Deno.test("OWN_VERSION is the program's release", () => {
  assertEquals(formatVersion(OWN_VERSION), denoJson.version.replace(/\.\d+$/, ""));
  assertEquals(PREVIOUS_VERSION, OWN_VERSION - 1);
});

Deno.test("no gate is older than the previous release, and none is ahead of this one", () => {
  const isNeeded = (version: number) => version >= PREVIOUS_VERSION && version <= OWN_VERSION;
  assertEquals(Object.entries(Feature).filter(([, version]) => !isNeeded(version)), [], "delete it and its old path");
});

Deno.test("nextVote() accepts the previous release despite a hold, once all nodes are known to run it", () => {
  const first = nodeWith({ ...BASE_VOTE, isHeld: true });
  const second = nodeWith({ ...BASE_VOTE, isHeld: true, program: PREVIOUS_VERSION });
  assertEquals(nextVote(BASE_VOTE, [first, second, { ...second, isReady: false }], false), {
    ...BASE_VOTE,
    accepted: PREVIOUS_VERSION,
  });
  for (const version of [undefined, { ...second.version!, program: PREVIOUS_VERSION - 1 }]) {
    assertStrictEquals(nextVote(BASE_VOTE, [first, second, { ...second, version }], false), BASE_VOTE);
  }
});

Deno.test("nextVote() accepts a release only when all nodes are ready and run it", () => {
  for (const third of [old, down, { ...down, version: undefined }, { ...old, isVoter: false }]) {
    assertStrictEquals(nextVote(PREVIOUS, [upgraded, upgraded, third], true), PREVIOUS);
  }
  assertEquals(nextVote(PREVIOUS, [upgraded, upgraded, nodeWith({ program: OWN_VERSION + 1 })], false), ACCEPTED);
});

Deno.test("nextVote() obeys a hold until an operator overrides it at any node", () => {
  assertStrictEquals(nextVote(PREVIOUS, [upgraded, upgraded, held], false), PREVIOUS);
  assertEquals(nextVote(PREVIOUS, [upgraded, upgraded, held], true), ACCEPTED);
  assertEquals(nextVote(PREVIOUS, [held, accepted, down], false), ACCEPTED);
  assertStrictEquals(nextVote(PREVIOUS, [held, accepted, old], false), PREVIOUS);
});

Deno.test("nextVote() agrees once a majority of the voters has stored the version, and never goes back", () => {
  const learner = { ...accepted, isVoter: false };
  assertStrictEquals(nextVote(ACCEPTED, [accepted, upgraded, upgraded, learner, learner], false), ACCEPTED);
  assertStrictEquals(nextVote(ACCEPTED, [accepted, accepted, upgraded, upgraded], false), ACCEPTED);
  assertEquals(nextVote(ACCEPTED, [accepted, accepted, old], false), AGREED);
  assertEquals(nextVote(PREVIOUS, [held, nodeWith(AGREED), down], false), AGREED);
  assertStrictEquals(nextVote(AGREED, [held, old, old], false), AGREED);
});
