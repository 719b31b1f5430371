import { assertEquals } from "@std/assert";
import type { Entry } from "../../../../../../core/effects/log_entry.ts";
import { withoutRepeated } from "../../../../../../core/replication/replica/datacenters/repeated_requests.ts";
import { entriesOf, TestReplica, textsOf } from "./test_replica.ts";

const attempt = (text: string, changes: Partial<Entry> = {}): Entry => (
  { ...entriesOf(text)[0]!, request: { origin: 5, number: 1 }, ...changes }
);
const first = attempt("B1 INCR k");
const retry = (commands = "INCR k", changes: Partial<Entry> = {}) =>
  attempt(`B2 ${commands}`, { isRetry: true, ...changes });

interface Case {
  readonly logged?: Entry;
  readonly isDropped?: boolean;
  readonly received: readonly Entry[];
  readonly applied: readonly string[];
  readonly settled?: readonly string[];
}
const cases: Record<string, Case> = {
  "applies a retry whose first attempt is unknown": { received: [retry()], applied: ["INCR k"] },
  "skips the retry of a logged request": { logged: first, received: [retry()], applied: [""], settled: ["0:k"] },
  "skips a first attempt that follows its retry": {
    logged: retry(),
    received: [first],
    applied: [""],
    settled: ["0:k"],
  },
  "skips a retry in the same batch": { received: [first, retry()], applied: ["INCR k", ""], settled: ["0:k"] },
  "applies the retry of another request": {
    logged: first,
    received: [retry("INCR k", { request: { origin: 5, number: 2 } })],
    applied: ["INCR k"],
  },
  "applies a retry that waited for a quorum": {
    logged: first,
    received: [retry("INCR k", { isRepliedEarly: false })],
    applied: ["INCR k"],
  },
  "applies entries without a request": {
    received: [...entriesOf("B1 INCR k", "B1 INCR k"), retry()],
    applied: ["INCR k", "INCR k", "INCR k"],
  },
  "applies a retry whose first attempt changed nothing": {
    received: [attempt("B1"), retry()],
    applied: ["", "INCR k"],
  },
  "applies a retry that made another change": {
    logged: first,
    received: [retry("INCR j")],
    applied: ["INCR j"],
    settled: ["0:k", "0:j"],
  },
  "applies a retry that made more changes": {
    logged: first,
    received: [retry("INCR k; INCR j")],
    applied: ["INCR k; INCR j"],
    settled: ["0:k", "0:j"],
  },
  "leaves overwrites to their timestamps": {
    logged: attempt("B1 SET k"),
    received: [retry("SET k")],
    applied: ["SET k"],
    settled: ["0:k"],
  },
  "settles the keys if the first attempt was dropped": {
    logged: first,
    isDropped: true,
    received: [retry()],
    applied: ["INCR k"],
    settled: ["0:k"],
  },
};
for (const [name, { logged, isDropped, received, applied, settled = [] }] of Object.entries(cases)) {
  Deno.test(`withoutRepeated() ${name}`, () => {
    const { log } = new TestReplica();
    if (logged !== undefined) log.append(logged);
    if (isDropped) log.drop(1);
    const names: string[] = [];
    const entries = withoutRepeated(log, received, (more) => void names.push(...more));
    assertEquals(entries.map(({ operations }) => textsOf(operations)), applied);
    assertEquals(entries.map(({ effects }) => effects), received.map(({ effects }) => effects));
    assertEquals(new Set(names), new Set(settled));
  });
}
