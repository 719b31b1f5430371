/** Scripts with fsyncs in the background, in which machines lose power, or a volume goes back to a snapshot. */
import { FAILOVER_MS, type Script, SPREAD_MS } from "../script.ts";
import { get, incr, incrOther, One, Quorum } from "./commands.ts";

const settings = { syncsInBackground: true };
const getOther = { name: "get", key: incrOther.key } as const;

export const powerFailures = {
  "power-fails-before-the-primary-has-fsynced": {
    settings,
    play(s) {
      s.stallDisks("AC");
      s.send("A", Quorum, incr, SPREAD_MS);
      s.losePower("ABC");
      s.start("AC");
      s.call("C", Quorum, get, 2 * FAILOVER_MS);
    },
  },
  "power-fails-before-a-follower-has-fsynced": {
    settings,
    play(s) {
      s.stallDisks("BC");
      s.send("A", Quorum, incr, SPREAD_MS);
      s.send("B", Quorum, incrOther, SPREAD_MS);
      s.losePower("ABC");
      s.start("BC");
      s.call("C", Quorum, get, 2 * FAILOVER_MS);
      s.call("C", Quorum, getOther);
    },
  },
  "power-fails-after-a-write-at-one-replica": {
    settings,
    play(s) {
      s.stallDisks("ABC");
      s.send("A", One, incr, SPREAD_MS);
      s.losePower("ABC");
    },
  },
  "followers-commit-without-the-disk-of-the-primary": {
    settings,
    play(s) {
      s.stallDisks("A");
      s.call("A", Quorum, incr, SPREAD_MS);
      s.call("B", Quorum, incr, SPREAD_MS);
      s.losePower("A");
      s.start("A");
      s.call("A", Quorum, get, 2 * FAILOVER_MS);
    },
  },
  "read-of-another-key-while-no-fsync-ends": {
    settings,
    play(s) {
      s.write("A", Quorum, incrOther);
      s.stallDisks("ABC");
      for (const node of "ABN") {
        s.send(node, Quorum, incr, 0);
        s.call(node, Quorum, getOther, 5);
      }
    },
  },
  "read-of-a-write-that-is-lost": {
    settings,
    play(s) {
      s.stallDisks("ABC");
      s.send("A", Quorum, incr);
      s.send("B", Quorum, get, SPREAD_MS);
      s.losePower("ABC");
    },
  },
  "volume-goes-back-to-a-snapshot": {
    settings,
    play(s) {
      const snapshot = s.snapshot("B");
      s.write("A", Quorum, incr);
      s.wait(FAILOVER_MS);
      s.kill("C");
      s.call("A", Quorum, incr);
      s.losePower("AB");
      s.restore("B", snapshot);
      s.start("BC");
      s.wait(FAILOVER_MS);
      s.send("C", Quorum, get, FAILOVER_MS);
    },
  },
  "snapshot-is-taken-while-a-replica-is-down": {
    settings,
    play(s) {
      s.write("A", Quorum, incr);
      s.wait(FAILOVER_MS);
      s.kill("C");
      s.wait(FAILOVER_MS);
      const snapshot = s.snapshot("B");
      s.call("A", Quorum, incr);
      s.losePower("AB");
      s.restore("B", snapshot);
      s.start("BC");
      s.wait(FAILOVER_MS);
      s.send("C", Quorum, get, FAILOVER_MS);
    },
  },
} satisfies Record<string, Script>;
