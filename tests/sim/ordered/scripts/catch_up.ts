/** Scripts in which a replica joins a primary whose log differs from its own. */
import { FAILOVER_MS, type Script } from "../script.ts";
import { incr, incrOther, move, One, pop, push, Quorum, set } from "./commands.ts";

export const catchUp = {
  "both-sides-of-a-partition-write": {
    settings: { racks: 5 },
    play(s) {
      // A and B both hand over the same entries.
      s.cut("AB", "CDE");
      s.wait(FAILOVER_MS);
      s.write("A", One, incr, set("old"));
      s.write("C", One, incrOther, set("new"));
    },
  },
  "isolated-primary-moves-an-element": {
    play(s) {
      s.write("A", Quorum, push("job"));
      s.cut("A", "BC");
      s.send("A", Quorum, move);
      s.kill("A");
      s.write("B", Quorum, pop);
    },
  },
  "replica-joins-twice": {
    settings: { storage: "datastore" },
    play(s) {
      s.cut("A", "C");
      s.write("A", Quorum, incr);
      s.heal("A", "C");
      s.untilSent("C", "A", "join");
      s.hold("C", "A");
      s.setDatastore("C", "refusing");
      s.setDatastore("C", "ready");
      s.untilSent("C", "A", "join");
    },
  },
  "majority-loses-its-logs": {
    settings: { storage: "datastore" },
    play(s) {
      s.write("A", Quorum, incr);
      s.cut("A", "BC");
      s.restart("BC");
      s.wait(FAILOVER_MS);
    },
  },
  "follower-restarts-with-a-journal": {
    settings: { storage: "datastore", hasJournal: true },
    play(s) {
      s.write("A", Quorum, incr);
      s.restart("C");
    },
  },
} satisfies Record<string, Script>;
