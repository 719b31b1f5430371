import { assertEquals } from "@std/assert";
import { decode, encode } from "../../../../core/lib/bytes.ts";
import { wholeReport, writeChanges } from "../../../../core/reports/report_changes.ts";

const json = (value: unknown) => encode(JSON.stringify(value));
const BEFORE = { rack: "a", options: { hash: "murmur" }, keys: 1, p99: 5, isCutOff: true };
const AFTER = { rack: "a", options: { hash: "murmur" }, keys: 2, p99: null, links: [] };

Deno.test("the changes of a report have only the fields that differ, and restore it", () => {
  const changes = writeChanges(json(BEFORE), json(AFTER));
  assertEquals(JSON.parse(decode(changes)), [{ keys: 2, p99: null, links: [] }, ["isCutOff"]]);
  assertEquals(JSON.parse(decode(wholeReport(json(BEFORE), changes))), AFTER);
});

Deno.test("wholeReport() copies a whole report, because its bytes are borrowed", () => {
  const payload = json(AFTER);
  const report = wholeReport(json(BEFORE), payload);
  payload.fill(0);
  assertEquals(report, json(AFTER));
});

Deno.test("wholeReport() makes no report of invalid changes, or of changes to nothing", () => {
  for (const changes of ["[", "[1,[]]", "[{}]"]) assertEquals(wholeReport(json(BEFORE), encode(changes)).length, 0);
  assertEquals(wholeReport(new Uint8Array(0), json([AFTER, []])).length, 0);
});
