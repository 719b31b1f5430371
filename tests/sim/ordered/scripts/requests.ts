/** Scripts in which requests and replies are late, or reach a primary that is about to be replaced. */
import { TIMINGS } from "../node.ts";
import { FAILOVER_MS, type Script, SPREAD_MS } from "../script.ts";
import { get, incr, incrOther, One, pop, push, Quorum, set } from "./commands.ts";

export const requests = {
  "isolated-primary-gets-a-write": {
    play(s) {
      s.cut("A", "BC");
      s.send("A", Quorum, incr);
      s.kill("A");
      s.write("B", Quorum, incrOther);
    },
  },
  "replaced-primary-gets-a-read": {
    play(s) {
      s.hold("A", "BC");
      s.untilCandidate("B");
      // A has heard its followers until now, so it doesn't miss them yet.
      s.hold("BC", "A");
      s.call("B", Quorum, incr);
      s.send("A", Quorum, get);
    },
  },
  "primary-dies-with-its-reply": {
    settings: { storage: "memory" },
    play(s) {
      s.call("A", One, incr);
      s.kill("A");
      s.wait(SPREAD_MS);
    },
  },
  "reply-is-late": {
    play(s) {
      s.hold("A", "N");
      s.call("N", Quorum, incr);
    },
  },
  "reply-crosses-the-retry": {
    settings: { racks: 1 },
    play(s) {
      // Each direction is slow for less than the timeout, so the retry takes the same link.
      s.hold("N", "A");
      s.send("N", Quorum, pop, 0.8 * TIMINGS.primaryTimeout);
      s.release("N", "A");
      s.untilSent("A", "N", "replies");
      s.hold("A", "N");
      s.call("A", Quorum, push("job"));
      s.untilSent("N", "A", "retry");
    },
  },
  "retry-overtakes-the-request": {
    play(s) {
      s.hold("N", "A");
      s.call("N", Quorum, pop);
      s.write("A", Quorum, push("job"));
    },
  },
  "retry-reaches-a-server-without-a-journal": {
    settings: { racks: 1, storage: "datastore", hasExpiry: true },
    play(s) {
      s.hold("A", "N");
      s.send("N", Quorum, incr);
      s.restart("A");
    },
  },
  "retry-of-a-lost-entry-reaches-a-later-primary": {
    settings: { storage: "datastore", hasJournal: true },
    play(s) {
      s.hold("A", "N");
      s.send("N", Quorum, incr);
      s.cut("N", "ABC");
      s.restart("ABC");
      s.untilPrimary("A");
      s.wait(SPREAD_MS);
      s.kill("A");
      s.untilPrimary("B");
      s.heal("N", "BC");
      s.wait(FAILOVER_MS);
    },
  },
  "coordinator-lags": {
    settings: { storage: "datastore" },
    play(s) {
      s.setDatastore("C", "working");
      // C gets no more entries until it has acknowledged this one.
      s.write("A", Quorum, set("x".repeat(30_000)));
      s.call("C", Quorum, incr, SPREAD_MS);
    },
  },
} satisfies Record<string, Script>;
