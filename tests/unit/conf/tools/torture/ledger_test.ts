import { assertEquals } from "@std/assert";
import {
  CounterLedger,
  ElementLedger,
  type Finding,
  QueueLedger,
  RegisterLedger,
  TicketLedger,
} from "../../../../../conf/tools/torture/ledger.ts";

const brief = (findings: readonly Finding[]) => findings.map(({ kind, count, text }) => `${kind} ${count}: ${text}`);

Deno.test("CounterLedger allows what was acknowledged, and each write without an answer once", () => {
  const ledger = new CounterLedger();
  for (const outcome of ["acknowledged", "acknowledged", "unknown", "refused"] as const) ledger.add(outcome);
  assertEquals([2, 3].flatMap((value) => ledger.audit("visits", value)), []);
  assertEquals(brief(ledger.audit("visits", 1)), ["lost 1: is 1; expected 2 to 3"]);
  assertEquals(brief(ledger.audit("visits", 5)), ["repeated 2: is 5; expected 2 to 3"]);
});

Deno.test("ElementLedger finds lost, repeated, refused and unknown elements", () => {
  const ledger = new ElementLedger();
  const [first, second, third, fourth] = Array.from({ length: 4 }, () => ledger.send("dc1.1"));
  ledger.settle(first!, "acknowledged", 61_000);
  ledger.settle(second!, "acknowledged", 62_000);
  ledger.settle(third!, "unknown", 63_000);
  ledger.settle(fourth!, "refused", 64_000);
  assertEquals(ledger.audit("feed", ["dc1.1-2", "dc1.1-1"]), []);
  assertEquals(ledger.audit("feed", ["dc1.1-1", "dc1.1-2", "dc1.1-3"]), []);
  assertEquals(brief(ledger.audit("feed", [])), ["lost 2: lacks dc1.1-1, acknowledged at 1:01"]);
  assertEquals(brief(ledger.audit("feed", ["dc1.1-1", "dc1.1-2", "dc1.1-3", "dc1.1-3"])), [
    "repeated 1: has dc1.1-3 2 times",
  ]);
  assertEquals(brief(ledger.audit("feed", ["dc1.1-1", "dc1.1-2", "dc1.1-4", "dc1.1-5"])), [
    "unexpected 2: has dc1.1-4, which was refused",
  ]);
});

Deno.test("RegisterLedger expects the last acknowledged value, or a later one without an answer", () => {
  const ledger = new RegisterLedger();
  assertEquals(ledger.audit("session", undefined), []);
  ledger.settle("1", "acknowledged", 1_000);
  ledger.settle("2", "acknowledged", 2_000);
  ledger.settle("3", "refused", 3_000);
  assertEquals(ledger.audit("session", "2"), []);
  for (const value of ["1", "3"]) {
    assertEquals(brief(ledger.audit("session", value)), [`lost 1: is ${value}; expected 2, acknowledged at 0:02`]);
  }
  assertEquals(ledger.isCertain, true);
  ledger.settle("4", "unknown", 4_000);
  assertEquals(ledger.isCertain, false);
  assertEquals(["2", "4"].flatMap((value) => ledger.audit("session", value)), []);
  assertEquals(brief(ledger.audit("session", undefined)), [
    "lost 1: is missing; expected 2 or 4, acknowledged at 0:02",
  ]);
});

Deno.test("QueueLedger finds jobs that were given twice or lost", () => {
  const ledger = new QueueLedger("jobs");
  const [first, second, third] = Array.from({ length: 3 }, () => ledger.send("dc1.1"));
  // A worker can have a job before its producer has the answer.
  ledger.take(first, "acknowledged", 1_000);
  for (const job of [first, second, third]) ledger.settle(job!, "acknowledged");
  assertEquals(ledger.audit([second!, third!]), []);
  assertEquals(brief(ledger.audit([third!])), ["lost 1: lacks jobs that weren't taken, such as dc1.1-2"]);
  assertEquals(brief(ledger.audit([first!, second!, third!])), ["repeated 1: has dc1.1-1, which was taken or refused"]);
  // It may have taken a job, but only one.
  ledger.take(undefined, "unknown", 2_000);
  assertEquals(ledger.audit([third!]), []);
  assertEquals(ledger.audit([]).map(({ kind, count }) => `${kind} ${count}`), ["lost 1"]);
  ledger.take(first, "acknowledged", 3_000);
  assertEquals(brief(ledger.audit([third!])), ["repeated 1: gave dc1.1-1 again at 0:03"]);
  assertEquals(ledger.taken, 2);
});

Deno.test("TicketLedger finds a number that two clients got", () => {
  const ledger = new TicketLedger("tickets");
  for (const ticket of [1, 2, 100_000]) ledger.add(ticket, "acknowledged", 1_000);
  assertEquals(ledger.audit(3), []);
  ledger.add(100_000, "acknowledged", 2_000);
  assertEquals(brief(ledger.audit(4)), ["repeated 1: gave the number 100000 again at 0:02"]);
});
