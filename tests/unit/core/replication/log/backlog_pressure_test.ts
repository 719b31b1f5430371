import { assertEquals } from "@std/assert";
import { Accepted, pressureOf } from "../../../../../core/replication/log/backlog_pressure.ts";

const { All, Overwrites, Deletions, None } = Accepted;
const limits = { bytes: Infinity, diskBytes: 1600, count: 160, segmentBytes: 10 };

/** The bytes in all, after the last pass, and of merged keys; other limits; and the decision. */
const table = [
  ["a small backlog is left alone", [190, 0, 0], {}, [undefined, All]],
  ["growth by an eighth is compacted", [300, 100, 100], {}, ["compact", All]],
  ["a large disk doesn't postpone that", [2560, 0, 0], { diskBytes: 1e9, count: 1e9 }, ["compact", All]],
  ["later passes wait until it has doubled", [7000, 4000, 4000], { diskBytes: 1e9, count: 1e9 }, [
    undefined,
    All,
  ]],
  ["keys with a home make room first", [400, 400, 300], {}, ["thin", All]],
  ["a few of them aren't worth a repair", [450, 450, 400], {}, [undefined, Overwrites]],
  ["overwrites have the next half", [1190, 1190, 1190], {}, [undefined, Overwrites]],
  ["and then only deletions", [1200, 1200, 1200], {}, [undefined, Deletions]],
  ["an overrun stops overwrites too", [1600, 0, 0], {}, ["compact", Deletions]],
  ["but not that of a few segments", [150, 0, 0], { diskBytes: 100 }, ["compact", All]],
  ["deleting frees a full disk", [1600, 1600, 1600], { diskBytes: 800 }, [undefined, Deletions]],
  ["but not a configured size", [1600, 1600, 1600], { bytes: 1600 }, [undefined, None]],
  ["small entries are limited by memory", [400, 400, 400], { diskBytes: 1e9, count: 4 }, [undefined, None]],
] as const;

for (const [name, sizes, other, expected] of table) {
  Deno.test(`pressureOf(): ${name}`, () => {
    const [total, compacted, merged] = sizes.map((bytes) => ({ bytes, count: bytes / 100 }));
    const usage = { total: total!, compacted: compacted!, merged: merged! };
    const { pass, accepted } = pressureOf(usage, { ...limits, ...other });
    assertEquals<unknown>([pass, accepted], expected);
  });
}
