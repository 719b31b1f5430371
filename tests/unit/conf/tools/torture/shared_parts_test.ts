import { assertEquals } from "@std/assert";
import { SharedPartsLedger } from "../../../../../conf/tools/torture/shared_parts.ts";

Deno.test("SharedPartsLedger.audit() accepts only the values that no acknowledged write has followed", () => {
  const ledger = new SharedPartsLedger();
  ledger.settle("f", "old", "acknowledged", 0, 10);
  ledger.settle("f", "unknown", "unknown", 0, 20);
  ledger.settle("f", "concurrent", "acknowledged", 900, 1005);
  ledger.settle("f", "last", "acknowledged", 1000, 1010);
  ledger.settle("f", "refused", "refused", 2000, 2010);
  const kindsOf = (...pairs: string[]) => ledger.audit("k", pairs).map(({ kind }) => kind).join();
  const values = ["last", "concurrent", "unknown", "old", "refused"];
  assertEquals([...values.map((value) => kindsOf("f", value)), kindsOf()], ["", "", "", "lost", "unexpected", "lost"]);
  ledger.settle("f", undefined, "acknowledged", 3000, 3010);
  assertEquals([kindsOf(), kindsOf("f", "last"), kindsOf("g", "1")], ["", "lost", "unexpected"]);
});
