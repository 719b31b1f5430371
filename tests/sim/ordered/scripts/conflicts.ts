/** Scripts in which datacenters apply changes in different orders, so that a snapshot has to settle the key. */
import type { Command } from "../data.ts";
import { type Script, type ScriptRun, SETTLE_MS, SPREAD_MS } from "../script.ts";
import { derive, incr, One, push, Quorum } from "./commands.ts";

/** A and X run their commands without knowing of each other, and then exchange them. */
function conflict(s: ScriptRun, atA: Command, atX: Command): void {
  s.cut("A", "X");
  s.write("A", Quorum, atA);
  s.write("X", Quorum, atX);
  s.heal("A", "X");
  s.wait(2 * SPREAD_MS);
}

/** A gets `second` before `first`, which waits until X has a full epoch again. */
function overtake(s: ScriptRun, first: Command, second: Command): void {
  s.cut("AB", "XY");
  s.write("X", Quorum, first);
  s.kill("Y");
  s.wait(SPREAD_MS);
  s.write("X", One, second);
  s.heal("AB", "XY");
  s.wait(2 * SPREAD_MS);
  s.start("Y");
  s.wait(4 * SPREAD_MS);
}

export const conflicts = {
  "primary-restarts-before-it-settles-a-derived-key": {
    settings: { datacenters: 2, racks: 1 },
    play(s) {
      conflict(s, incr, derive);
      s.restart("X");
      s.restart("A");
    },
  },
  "datacenter-forgets-a-conflict": {
    settings: { datacenters: 2, racks: 1 },
    play(s) {
      conflict(s, push("a"), push("x"));
      s.dropEntries("X");
      s.restart("X");
    },
  },
  "datacenter-forgets-a-request-for-a-snapshot": {
    settings: { datacenters: 2, racks: 2 },
    play(s) {
      s.cut("AB", "XY");
      s.write("A", Quorum, derive);
      s.write("X", Quorum, incr);
      s.heal("AB", "XY");
      s.wait(2 * SPREAD_MS);
      // Without a majority, A takes the request but sends no snapshot.
      s.kill("B");
      s.untilSent("X", "A", "pulled");
      s.wait(SETTLE_MS);
      s.dropEntries("A");
      s.restart("A");
      s.start("B");
    },
  },
  "entry-is-overtaken": {
    settings: { datacenters: 2, racks: 2 },
    play(s) {
      overtake(s, push("first"), push("second"));
    },
  },
  "primary-restarts-after-an-overtaken-entry": {
    settings: { datacenters: 2, racks: 2 },
    play(s) {
      overtake(s, push("first"), push("second"));
      s.restart("A");
    },
  },
  "derived-key-overtakes-its-source": {
    settings: { datacenters: 2, racks: 2 },
    play(s) {
      overtake(s, incr, derive);
    },
  },
  "snapshot-lacks-a-dropped-entry": {
    settings: { datacenters: 2, racks: 1 },
    play(s) {
      conflict(s, push("a"), push("x"));
      s.untilSent("A", "X", "pulled");
      s.hold("A", "X");
      s.write("X", Quorum, push("later"));
      s.dropEntries("X");
    },
  },
  "snapshot-is-larger-than-the-log": {
    settings: { datacenters: 2, racks: 2, hasShortLogs: true },
    play(s) {
      s.write("A", Quorum, ...["1", "2", "3"].map((digit) => push(digit.repeat(15_000))));
      conflict(s, push("a"), push("x"));
    },
  },
  "copy-arrives-after-a-snapshot": {
    settings: { datacenters: 3, racks: 1 },
    play(s) {
      s.cut("X", "P");
      conflict(s, push("a"), push("x"));
      s.dropEntries("X");
      s.heal("X", "P");
      s.untilSent("X", "P", "copied");
      s.hold("X", "P");
      s.wait(SETTLE_MS);
    },
  },
} satisfies Record<string, Script>;
