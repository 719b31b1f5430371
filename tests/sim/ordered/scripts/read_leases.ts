/** Scripts in which A has a read lease while another replica takes over. A's clock is slow, and the others are fast. */
import { FAILOVER_MS, type Script, type ScriptRun } from "../script.ts";
import { get, incr, Quorum } from "./commands.ts";

const settings = { hasReadLeases: true };

function readAtA(s: ScriptRun, ms: number): void {
  for (const end = s.now + ms; s.now < end;) s.send("A", Quorum, get, 0.5);
}
/** Stops when A has just got its lease. */
function grantLease(s: ScriptRun): void {
  readAtA(s, 1);
  s.untilSent("B", "A", "leased");
  s.wait(1);
}

export const readLeases = {
  "lease-holder-seems-dead": {
    settings,
    play(s) {
      grantLease(s);
      s.reject("A", "BC");
      s.send("B", Quorum, incr, 0);
      readAtA(s, 100);
    },
  },
  "lease-granter-restarts": {
    settings,
    play(s) {
      s.reject("A", "C");
      s.wait(FAILOVER_MS);
      grantLease(s);
      s.restart("B");
      s.reject("A", "B");
      s.wait(3);
      s.untilCandidate("C");
      s.send("C", Quorum, incr, 0);
      readAtA(s, 100);
    },
  },
  "lease-holder-is-suspended": {
    settings,
    play(s) {
      grantLease(s);
      s.cut("A", "BC");
      s.suspend("A", () => s.write("B", Quorum, incr));
      readAtA(s, 10);
    },
  },
} satisfies Record<string, Script>;
