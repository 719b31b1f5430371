/** Scripts in which datacenters exchange their entries. */
import { VersionVector } from "../../../../core/replication/log/version_vector.ts";
import { FAILOVER_MS, type Script, SPREAD_MS } from "../script.ts";
import { EachSafeQuorum, get, incr, incrOther, One, push, Quorum, set } from "./commands.ts";

export const datacenters = {
  "datacenters-push-to-one-list": {
    settings: { datacenters: 2, racks: 1 },
    play(s) {
      s.cut("A", "X");
      s.write("A", Quorum, push("a"));
      s.write("X", Quorum, push("x"));
    },
  },
  "datacenters-overwrite-one-key": {
    settings: { datacenters: 2, racks: 1 },
    play(s) {
      s.cut("A", "X");
      s.write("X", Quorum, set("old"));
      s.write("A", Quorum, set("new"));
    },
  },
  "datacenter-restarts-empty": {
    settings: { datacenters: 2, racks: 1, storage: "memory" },
    play(s) {
      s.write("A", Quorum, incr);
      s.restart("A");
      s.write("A", Quorum, incrOther);
    },
  },
  "datacenter-restarts-with-a-journal": {
    settings: { datacenters: 2, racks: 1, storage: "datastore", hasJournal: true },
    play(s) {
      s.write("X", Quorum, incr);
      s.restart("A");
    },
  },
  "restarted-replicas-pass-on-increments": {
    settings: { datacenters: 2, storage: "datastore", hasJournal: true },
    play(s) {
      s.cut("ABC", "XYZ");
      for (const [first, second] of ["AB", "XY"]) {
        s.write(first!, Quorum, incr, incr, incr);
        s.kill(first!);
        s.write(second!, Quorum, incr);
        s.start(first!);
        s.wait(SPREAD_MS);
        s.kill(second!);
        s.untilPrimary(first!);
      }
    },
  },
  "isolated-primary-reaches-another-datacenter": {
    settings: { datacenters: 2 },
    play(s) {
      s.cut("BC", "AXYZ");
      s.send("A", Quorum, incr, FAILOVER_MS);
      s.kill("A");
    },
  },
  "entry-crosses-a-new-pull": {
    settings: { datacenters: 2, racks: 1, storage: "datastore" },
    play(s) {
      s.setDatastore("X", "full");
      s.write("A", Quorum, incr);
      s.setDatastore("X", "ready");
      s.untilSent("X", "A", "pull");
      s.hold("X", "A");
      s.write("A", Quorum, incrOther);
    },
  },
  "entry-arrives-on-two-routes": {
    settings: { datacenters: 3, racks: 1 },
    play(s) {
      s.hold("A", "X");
      s.write("A", Quorum, incr);
      s.until("P has forwarded the write", () => s.dataOf("X").size > 0);
    },
  },
  "isolated-replica-loses-its-log": {
    settings: { datacenters: 2, racks: 2, storage: "datastore" },
    play(s) {
      s.write("X", Quorum, incr);
      s.cut("A", "B");
      s.restart("A");
      s.wait(FAILOVER_MS);
      s.call("A", One, get);
    },
  },
  "only-another-datacenter-has-a-write": {
    settings: { datacenters: 2, storage: "memory" },
    play(s) {
      s.cut("C", "ABXYZ");
      s.write("A", Quorum, incr);
      s.kill("AB");
      s.untilPrimary("C");
      // B copies C, and then begins a later degraded epoch.
      s.cut("B", "XYZ");
      s.heal("B", "C");
      s.start("B");
      s.wait(SPREAD_MS);
      s.cut("B", "C");
      s.untilPrimary("B");
      // If C took the write now, B would discard it as unacknowledged.
      s.heal("C", "XYZ");
      s.untilSent("X", "C", "pulled");
      s.wait(SPREAD_MS);
      s.heal("B", "C");
      s.wait(SPREAD_MS);
    },
  },
  "remote-primary-is-isolated": {
    settings: { datacenters: 2 },
    play(s) {
      s.cut("YZ", "ABCX");
      s.send("A", EachSafeQuorum, incr, SPREAD_MS);
      s.call("Y", Quorum, get);
    },
  },
  "read-asks-a-deposed-primary": {
    settings: { datacenters: 2 },
    play(s) {
      s.cut("YZ", "ABCX");
      s.freeze("X");
      s.wait(FAILOVER_MS);
      s.call("Y", Quorum, incr);
      s.thaw("X");
      s.send("A", EachSafeQuorum, get, SPREAD_MS);
    },
  },
  "read-overtakes-the-entries": {
    settings: { datacenters: 2, racks: 1, storage: "datastore" },
    play(s) {
      s.setDatastore("A", "full");
      s.call("X", Quorum, incr);
      s.send("A", EachSafeQuorum, get, SPREAD_MS);
    },
  },
  "read-follows-an-older-barrier": {
    settings: { datacenters: 2, racks: 1 },
    play(s) {
      s.send("A", EachSafeQuorum, get, 0);
      s.untilSent("X", "A", "barrierEnd");
      s.hold("X", "A");
      s.call("X", Quorum, incr);
      s.send("A", EachSafeQuorum, get, SPREAD_MS);
      for (let i = 0; i < 5; i++) {
        s.releaseOne("X", "A");
        s.wait(1);
      }
    },
  },
  "winner-has-begun-a-copy": {
    settings: { datacenters: 2, racks: 2 },
    play(s) {
      // Only A gets these entries. They make its log the longest, and it gives them up when it joins B.
      s.cut("B", "AXY");
      s.wait(FAILOVER_MS);
      for (let i = 0; i < 60; i++) s.call("X", Quorum, { name: "incr", key: `key${i}` });
      s.wait(SPREAD_MS);
      // With a vote, it would hold an election before it joins.
      s.replicaOf("A").log.update({ canVote: false });
      s.kill("A");
      s.untilPrimary("B");
      s.heal("A", "B");
      s.start("A");
      s.untilSent("A", "B", "join");
      s.hold("A", "B");
      s.untilSent("A", "B", "promise");
      s.release("A", "B");
      // Before the datacenters can settle the key.
      s.wait(2 * SPREAD_MS);
      s.call("A", Quorum, { name: "get", key: "key0" });
      s.wait(FAILOVER_MS);
    },
  },
  "both-sides-of-a-partition-run-one-request": {
    settings: { datacenters: 2 },
    play(s) {
      s.cut("BC", "AXYZ");
      s.cut("N", "BC");
      s.wait(FAILOVER_MS);
      s.hold("A", "N");
      s.send("N", One, incr, SPREAD_MS);
      s.heal("BC", "NXYZ");
      s.wait(FAILOVER_MS);
      s.call("X", One, get);
    },
  },
  "cut-outlasts-many-epochs": {
    settings: { datacenters: 2, racks: 1 },
    play(s) {
      s.cut("A", "X");
      for (let i = 0; i <= VersionVector.epochsMax; i++) {
        s.call("A", Quorum, incr);
        s.restart("A");
      }
    },
  },
} satisfies Record<string, Script>;
