import { assertEquals } from "@std/assert";
import { EffectKind } from "../../../../../../core/effects/effect.ts";
import { EffectList } from "../../../../../../core/effects/effect_list.ts";
import { NO_BYTES } from "../../../../../../core/lib/bytes.ts";
import { Reply } from "../../../../../../core/pipeline/reply.ts";
import { isDropped, KeptReplies } from "../../../../../../core/replication/replica/primary/kept_replies.ts";

const MB = 2 ** 20;

function setUp() {
  const kept = new KeptReplies();
  const node = { now: 0, sizes: { log: 8 * MB, inFlight: 2 * MB }, mayDropReplies: true };
  const keeps = (bytes: number, kinds: readonly EffectKind[] = [], isStep = false) => {
    const effect = { bytes: NO_BYTES, database: 0, keys: ["k"], elements: [], readsOtherKeys: false };
    const effects = EffectList.of(kinds.map((kind) => ({ ...effect, kind })));
    return !isDropped(kept.choose(Reply.of(new Uint8Array(bytes)), effects, isStep, node).copyBytes());
  };
  return { node, keeps };
}

Deno.test("KeptReplies.choose() keeps large replies at a limited rate", () => {
  const { node, keeps } = setUp();
  assertEquals([keeps(MB), keeps(MB), keeps(MB), keeps(65_537)], [true, true, false, false]);
  node.now = 2_000;
  assertEquals([keeps(MB), keeps(MB)], [true, false]);
  node.now = 60_000;
  assertEquals([keeps(MB), keeps(MB), keeps(MB)], [true, true, false]);
});

Deno.test("KeptReplies.choose() keeps a reply that may have removed data, if it fits the log", () => {
  const { keeps } = setUp();
  keeps(2 * MB);
  const kept = Object.entries(EffectKind).filter(([, kind]) => keeps(8 * MB, [EffectKind.Expiry, kind]));
  assertEquals(kept.map(([name]) => name), ["Overwrite", "Remove", "Other", "Exact"]);
  assertEquals([keeps(8 * MB, [], true), keeps(8 * MB + 1, [EffectKind.Remove], true)], [true, false]);
});

Deno.test("KeptReplies.choose() keeps every reply beside a node that would misread the mark", () => {
  const { node, keeps } = setUp();
  node.mayDropReplies = false;
  assertEquals([keeps(9 * MB), keeps(9 * MB)], [true, true]);
});
