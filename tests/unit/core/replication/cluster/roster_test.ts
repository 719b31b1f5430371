import { assertEquals } from "@std/assert";
import {
  movedId,
  NO_ID,
  standingOf,
  volatileId,
  wasElsewhere,
} from "../../../../../core/replication/cluster/roster.ts";

const PLACE = "dc1/rack1/0";
const [HERE, THERE] = ["a:8101", "b:8101"];
const standing = (member: string, id: string, replaced: string[] = []) =>
  standingOf({ members: [{ location: PLACE, id: member }], replaced }, PLACE, id);

Deno.test("standingOf() asks for an admission only in the place of lasting data", () => {
  for (const id of ["new", volatileId("new", HERE), NO_ID]) {
    assertEquals([standing("old", id), standing(volatileId("old", HERE), id)], ["candidate", "successor"]);
  }
});

Deno.test("standingOf() refuses volatile data that was replaced, or has moved since", () => {
  const [first, moved] = [volatileId("old", HERE), volatileId(movedId("old", 5), THERE)];
  assertEquals(standing(volatileId("new", HERE), first, ["~old"]), "replaced");
  assertEquals([standing(first, moved), standing(moved, first)], ["member", "replaced"]);
  // A node without a cluster id changes its address without a move.
  assertEquals(standing(first, volatileId("old", THERE)), "member");
});

Deno.test("wasElsewhere() compares the whole address of volatile data", () => {
  const ids = [volatileId("x", HERE), volatileId("x", THERE), volatileId("x", `b${HERE}`), "x", NO_ID];
  assertEquals(ids.map((id) => wasElsewhere(id, HERE)), [false, true, true, false, false]);
});
