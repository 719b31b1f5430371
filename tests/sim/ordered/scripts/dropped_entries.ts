/** Scripts in which entries leave a log before another datacenter is done with them. */
import { FAILOVER_MS, type Script, SPREAD_MS } from "../script.ts";
import { incr, incrOther, One, Quorum, reset, set } from "./commands.ts";

export const droppedEntries = {
  "old-overwrite-meets-an-archived-one": {
    settings: { datacenters: 2, racks: 2, hasArchive: true },
    play(s) {
      s.cut("AB", "XY");
      s.write("X", Quorum, set("old"));
      s.write("A", Quorum, set("new"));
      s.dropEntries("A");
      // Without a majority, X acknowledges the entry of A, but holds back its own.
      s.kill("Y");
      s.wait(SPREAD_MS);
      s.heal("AB", "XY");
      s.wait(FAILOVER_MS);
      // In its next epoch, A knows only the overwrites that it can still read.
      s.kill("B");
      s.wait(SPREAD_MS);
    },
  },
  "entries-are-dropped-behind-a-copy": {
    settings: { datacenters: 2, racks: 2 },
    play(s) {
      s.cut("A", "X");
      s.write("A", Quorum, incr);
      s.dropEntries("A");
      // The copy waits until B has acknowledged the second increment.
      s.hold("B", "A");
      s.send("A", Quorum, incr);
      s.heal("A", "X");
      s.wait(2 * SPREAD_MS);
      s.send("A", Quorum, incrOther);
      s.dropEntries("A");
      s.send("A", Quorum, incr);
    },
  },
  "divergent-entries-follow-a-gap": {
    settings: { datacenters: 2 },
    play(s) {
      s.cut("BC", "AXYZ");
      s.wait(FAILOVER_MS);
      s.write("A", One, incr);
      s.dropEntries("A");
      s.write("A", One, incrOther);
      s.heal("A", "BC");
      s.wait(FAILOVER_MS);
    },
  },
  "copy-has-increments-around-a-deletion": {
    settings: { datacenters: 2, racks: 1 },
    play(s) {
      s.write("A", Quorum, incr);
      s.cut("A", "X");
      s.write("A", Quorum, incr);
      s.dropEntries("A");
      s.write("X", Quorum, reset);
      s.write("A", Quorum, incr);
    },
  },
  "overwrite-is-older-than-a-dropped-entry": {
    settings: { datacenters: 2, racks: 1 },
    play(s) {
      s.write("A", Quorum, incr);
      s.hold("X", "A");
      s.write("X", Quorum, reset);
      s.write("A", Quorum, incr);
      s.dropEntries("A");
    },
  },
  "third-datacenter-has-an-old-copy": {
    settings: { datacenters: 3, racks: 1 },
    play(s) {
      s.cut("X", "AP");
      s.write("P", Quorum, set("old"));
      s.dropEntries("P");
      s.heal("X", "P");
      s.until("X has the copy", () => s.dataOf("X").size > 0);
      s.cut("X", "P");
      s.write("P", Quorum, set("new"));
      s.dropEntries("AX");
      s.heal("X", "A");
      s.wait(FAILOVER_MS);
    },
  },
  "two-values-are-larger-than-the-logs": {
    settings: { datacenters: 2, racks: 2, hasShortLogs: true },
    play(s) {
      s.cut("AB", "XY");
      s.write("X", Quorum, set("x".repeat(50_000)));
      s.write("A", Quorum, set("a".repeat(50_000)));
    },
  },
} satisfies Record<string, Script>;
