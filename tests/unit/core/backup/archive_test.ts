import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import { Catalog } from "../../../../core/backup/archive/catalog.ts";
import {
  BadObject,
  NO_PARENT,
  pack,
  partsOf,
  readRecords,
  segmentName,
  snapshotName,
  unpack,
  writeRecord,
} from "../../../../core/backup/archive/format.ts";
import { formatTime, parseTime } from "../../../../core/backup/archive/times.ts";
import { locateS3 } from "../../../../core/backup/stores/s3_location.ts";
import { ByteWriter, encode } from "../../../../core/lib/bytes.ts";
import { SeededRandom } from "../../../../core/system/random.ts";

/** Chains with forks, gaps, slow snapshots, and segments that share a time. */
function randomNames(random: SeededRandom): string[] {
  const names: string[] = [];
  const tips: { id: string; to: number }[] = [];
  for (let i = 1, now = 1000; i < 60; i++) {
    const parent = random.below(12) === 0 ? undefined : tips.at(random.below(5) === 0 ? -2 : -1);
    const tip = { id: `s${i}`, to: now += random.below(4) };
    tips.push(tip);
    names.push(
      segmentName({ ...tip, from: parent?.to ?? now, parent: parent?.id ?? NO_PARENT, flushes: 0, deletions: 0 }),
    );
    if (parent !== undefined && random.below(6) > 0) continue;
    const snapshot = { start: now, id: tip.id, from: now + random.below(6), parts: 2 };
    names.push(...partsOf(snapshot), ...random.below(5) === 0 ? [] : [snapshotName(snapshot)]);
  }
  return names;
}

Deno.test("Catalog.obsolete() spares what retained moments need, even if the deletion is interrupted", () => {
  let deleted = 0;
  for (let seed = 1; seed <= 200; seed++) {
    const random = new SeededRandom(seed);
    const before = new Catalog([...randomNames(random), "notes.txt"]);
    const cutoff = 1000 + random.below(120);
    const obsolete = before.obsolete(cutoff);
    deleted += obsolete.length;
    assert(!obsolete.includes("notes.txt"));
    for (const count of [obsolete.length, random.below(obsolete.length + 1)]) {
      const after = new Catalog(before.names.difference(new Set(obsolete.slice(0, count))));
      assertEquals([after.missing, after.newest?.to], [[], before.newest?.to], `seed ${seed}`);
      for (let time = cutoff; time < 1120; time++) {
        const plan = after.plan(time);
        assertEquals(
          plan !== undefined,
          before.periods.some(({ from, to }) => from <= time && time <= to),
          `seed ${seed}`,
        );
        assert(plan === undefined || plan.snapshot.from <= time);
      }
    }
  }
  assert(deleted > 5000, String(deleted));
});

Deno.test("unpack() refuses a truncated, changed or renamed object, and readRecords() ends at a torn record", () => {
  const out = new ByteWriter();
  for (const text of ["one", "two"]) writeRecord({ type: "keys" }, out, encode(text));
  const bytes = pack("a", out.take());
  assertEquals(unpack("a", bytes).map(({ body }) => body), [encode("one"), encode("two")]);
  assertThrows(() => unpack("b", bytes), BadObject, "the content of a");
  for (let i = 0; i < bytes.length; i++) assertThrows(() => unpack("a", bytes.subarray(0, i)), BadObject);
  // The first 10 bytes are gzip's header.
  for (let i = 10; i < bytes.length; i++) assertThrows(() => unpack("a", bytes.with(i, ~bytes[i]!)), BadObject);
  assertEquals(readRecords(out.take().subarray(0, -1)).records.length, 1);
});

Deno.test("parseTime() reads offsets and local times, and refuses those that don't exist or exist twice", () => {
  const isSummer = (ms: number) => ms >= Date.parse("2027-03-28T01:00Z") && ms < Date.parse("2027-10-31T01:00Z");
  const read = (text: string) => parseTime(text, (ms) => (isSummer(ms) ? 2 : 1) * 3_600_000);
  const ms = Date.parse("2027-01-05T13:31:07.120Z");
  for (const text of ["14:31:07.12", "13:31:07.120999Z", "13:31:07,12 UTC", "08:01:07.12-05:30", "14:31:07.12 +0100"]) {
    assertEquals(read(`2027-01-05 ${text}`), ms, text);
  }
  assertEquals(read(formatTime(ms)), ms);
  assertEquals(read("2027-03-28 03:00"), Date.parse("2027-03-28T01:00Z"));
  assertMatch(String(read("2027-03-28 02:30")), /skips/);
  assertMatch(String(read("2027-10-31 02:30")), /repeats/);
  for (const text of ["2027-02-30 10:00", "2027-01-05 25:00"]) assertEquals(read(text), "no such date or time");
  for (const text of ["", "1431", "10m", "-10", "14:", "2027-01-05", "2027-01-05 14:31 CET"]) {
    assertEquals(read(text), "unknown format");
  }
});

Deno.test("parseTime() reads an age, Unix time, and the last occurrence of a time of day", () => {
  const now = Date.parse("2027-01-05T23:30Z");
  const read = (text: string) => new Date(parseTime(text, () => 3_600_000, now)).toISOString().slice(5);
  const cases = {
    "-10m": "01-05T23:20:00.000Z",
    "-1d1h30s": "01-04T22:29:30.000Z",
    "0:29:59.5": "01-05T23:29:59.500Z",
    "00:31": "01-04T23:31:00.000Z",
    "23:00Z": "01-05T23:00:00.000Z",
    "1799155867": "01-05T13:31:07.000Z",
    "@1799155867.42": "01-05T13:31:07.420Z",
    "1799155867420": "01-05T13:31:07.420Z",
  };
  for (const [text, time] of Object.entries(cases)) assertEquals(read(text), time, text);
  assertEquals(parseTime("25:00"), "no such date or time");
});

Deno.test("locateS3() follows the variables of the AWS tools", () => {
  const locate = (text: string, env: Record<string, string> = {}, endpoint?: string) => {
    const { url, key } = locateS3(text, endpoint, (name) => env[name]);
    return `${url} ${key}`;
  };
  assertEquals(locate("s3://b/x/y/"), "https://b.s3.us-east-1.amazonaws.com x/y");
  assertEquals(locate("s3://a.b", { AWS_DEFAULT_REGION: "cn-north-1" }), "https://s3.cn-north-1.amazonaws.com.cn/a.b ");
  const endpoints = { AWS_ENDPOINT_URL: "http://all", AWS_ENDPOINT_URL_S3: "http://s3/" };
  assertEquals(locate("s3://b/x", endpoints), "http://s3/b x");
  assertEquals(locate("s3://b/x", endpoints, "https://flag:9000"), "https://flag:9000/b x");
  assertEquals(locate("s3://b/x", {}, "https://{bucket}.store.example/"), "https://b.store.example x");
  for (const text of ["gs://b", "s3://", "s3://b/../c", "s3://b//c", "s3://id:key@b"]) {
    assertThrows(() => locate(text), Error, "expected");
  }
  assertThrows(() => locate("s3://b", {}, "host:9000"), Error, "invalid endpoint");
});
