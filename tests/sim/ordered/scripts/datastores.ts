/** Scripts in which a datastore fails while its node lives. */
import { FAILOVER_MS, type Script, type ScriptRun, SPREAD_MS } from "../script.ts";
import { get, incr, move, One, pop, push, Quorum } from "./commands.ts";

/** A's datastore has yet to move an element that B has given to another client. The move isn't retried. */
function popBeforeLateMove(s: ScriptRun): void {
  s.write("A", One, push("job"));
  s.setDatastore("A", "frozen");
  s.send("N", One, move);
  s.kill("N");
  s.untilPrimary("B");
  s.write("B", One, pop);
}

export const datastores = {
  "primary-loses-its-datastore": {
    settings: { storage: "datastore" },
    play(s) {
      s.setDatastore("A", "killed");
      s.write("B", Quorum, incr);
      s.write("A", Quorum, incr);
    },
  },
  "datastore-restarts-empty": {
    settings: { storage: "datastore" },
    play(s) {
      s.write("A", Quorum, incr);
      s.restartDatastore("C", "none");
    },
  },
  "coordinator-has-no-room-for-its-write": {
    settings: { storage: "datastore" },
    play(s) {
      s.cut("A", "B");
      s.setDatastore("C", "full");
      s.send("C", Quorum, incr);
      s.cut("A", "C");
      s.setDatastore("C", "ready");
      s.wait(FAILOVER_MS);
    },
  },
  "datastore-refuses-an-acknowledged-entry": {
    settings: { storage: "datastore", hasSlowDatastores: true },
    play(s) {
      // B knows of no memory limit, so it acknowledges before its datastore has answered.
      s.cut("A", "C");
      s.setDatastore("B", "full");
      s.call("A", Quorum, incr);
      s.cut("A", "B");
      s.wait(5);
      s.setDatastore("B", "ready");
      s.wait(FAILOVER_MS);
    },
  },
  "datastore-runs-a-write-late": { settings: { storage: "datastore" }, play: popBeforeLateMove },
  "election-follows-a-late-write": {
    settings: { racks: 2 },
    play(s) {
      popBeforeLateMove(s);
      s.restart("B");
    },
  },
  "winner-loses-its-data": {
    settings: { storage: "datastore" },
    play(s) {
      s.write("A", Quorum, incr);
      s.kill("A");
      s.untilCandidate("C");
      s.untilSent("C", "B", "elected");
      s.restartDatastore("B", "none");
      s.wait(SPREAD_MS);
    },
  },
  "winner-has-a-silent-datastore": {
    settings: { racks: 2 },
    play(s) {
      s.kill("A");
      s.write("B", One, incr);
      s.start("A");
      s.untilSent("B", "A", "elected");
      s.hold("B", "A");
      s.setDatastore("A", "frozen");
      s.send("N", One, get);
      s.release("B", "A");
      s.untilPrimary("B");
      s.write("B", One, incr);
      // If A had begun its epoch, it would win the next election without that write.
      s.restart("B");
      s.wait(3);
      s.setDatastore("A", "ready");
      s.call("A", One, incr);
    },
  },
} satisfies Record<string, Script>;
