import { assertEquals } from "@std/assert";
import { encode } from "../../../../../../core/lib/bytes.ts";
import { readRecord, writeRecord } from "../../../../../../core/replication/replica/transactions/part.ts";

/** As `56150d35` has written it. */
const EARLIER = Uint8Array.fromHex("00070103303a6b054d554c54490100");
const prepared = {
  type: "prepared",
  decider: 7,
  names: ["0:k"],
  commands: encode("MULTI"),
  database: 1,
  replyFormat: 0,
} as const;

Deno.test("readRecord() reads a record of 0.4.0", () => {
  assertEquals(readRecord(EARLIER), { ...prepared, coordinator: undefined, times: undefined });
});

Deno.test("writeRecord() appends its new fields to those that 0.4.0 reads", () => {
  const record = { ...prepared, coordinator: "r1 5", times: [{ database: 0, key: "k", expiresAt: 2 ** 52 }] };
  const bytes = writeRecord(record);
  assertEquals([bytes.slice(0, EARLIER.length), readRecord(bytes)], [EARLIER, record]);
});

Deno.test("readRecord() reads a commit of 0.7, which has no timestamp", () => {
  const stored = Uint8Array.fromHex("010107");
  const record = { type: "committed", others: [7] } as const;
  assertEquals(readRecord(stored), { ...record, timestamp: undefined });
  assertEquals(writeRecord({ ...record, timestamp: 2 ** 52 }).slice(0, stored.length), stored);
});
