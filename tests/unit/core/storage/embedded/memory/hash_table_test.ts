import { assert, assertEquals } from "@std/assert";
import { decode, encode } from "../../../../../../core/lib/bytes.ts";
import { SeededRandom } from "../../../../../../core/system/random.ts";
import { Arena } from "../../../../../../core/storage/embedded/memory/arena.ts";
import { hashOf } from "../../../../../../core/storage/embedded/memory/hash.ts";
import { HashTable, Link } from "../../../../../../core/storage/embedded/memory/hash_table.ts";

const NAME_AT = 16;

/** One table, with names as texts. */
class Names {
  readonly arena = new Arena();
  readonly tables = new HashTable(this.arena, NAME_AT);
  readonly table = this.tables.create();

  add(name: string, hash = hashOf(encode(name))): number {
    const bytes = encode(name);
    const record = this.arena.allocate(NAME_AT + bytes.length);
    this.arena.set(record, Link.Hash, hash);
    this.arena.set(record, Link.NameLength, bytes.length);
    this.arena.write(record, NAME_AT, bytes, 0, bytes.length);
    this.tables.add(this.table, record);
    return record;
  }
  find(name: string, hash = hashOf(encode(name))): number {
    const bytes = encode(`<${name}>`);
    return this.tables.find(this.table, hash, bytes, 1, bytes.length - 1);
  }
  remove(name: string): void {
    const record = this.find(name);
    this.tables.remove(this.table, record);
    this.arena.free(record);
  }
  nameOf(record: number): string {
    return decode(this.arena.copy(record, NAME_AT, this.arena.get(record, Link.NameLength)));
  }
  all(): string[] {
    const names = [];
    for (let record = this.tables.first(this.table); record !== 0; record = this.tables.next(this.table, record)) {
      names.push(this.nameOf(record));
    }
    return names;
  }
}

Deno.test("HashTable finds what was added and not removed, at every size", () => {
  const names = new Names();
  const random = new SeededRandom(2);
  const expected = new Set<string>();
  // The table grows to some thousand records, and shrinks again.
  for (let step = 0; step < 40_000; step++) {
    const name = `name:${random.below(6000)}`;
    const record = names.find(name);
    assertEquals(record !== 0, expected.has(name));
    if (record === 0 && random.below(100) < (step < 20_000 ? 90 : 10)) {
      names.add(name);
      expected.add(name);
    } else if (record !== 0 && random.below(100) < (step < 20_000 ? 10 : 90)) {
      names.remove(name);
      expected.delete(name);
    }
    if (step % 10_000 === 0) assertEquals(new Set(names.all()), expected);
  }
  for (const name of expected) names.remove(name);
  assertEquals(names.tables.size(names.table), 0);
  names.tables.free(names.table);
  assertEquals(names.arena.usedBytes, 0);
});

Deno.test("HashTable tells names with the same hash apart", () => {
  const names = new Names();
  const records = ["b", "a", "c"].map((name) => names.add(name, 5));
  assertEquals(["b", "a", "c"].map((name) => names.find(name, 5)), records);
  assertEquals(names.find("d", 5), 0);
  assertEquals(names.all(), ["a", "b", "c"]);
});

Deno.test("HashTable.next() returns the same order however the table came to be", () => {
  const [one, other] = [new Names(), new Names()];
  for (let i = 0; i < 3000; i++) one.add(`${i}`);
  for (let i = 9999; i >= 0; i--) other.add(`${i}`);
  for (let i = 3000; i < 10_000; i++) other.remove(`${i}`);
  assertEquals(one.all(), other.all());
});

Deno.test("HashTable.scan() visits each record once while the table changes", () => {
  const names = new Names();
  for (let i = 0; i < 2000; i++) names.add(`stays:${i}`);
  const visited: string[] = [];
  let cursor = 0;
  let calls = 0;
  do {
    cursor = names.tables.scan(names.table, cursor, 10, (record) => visited.push(names.nameOf(record)));
    // It grows for a while, then shrinks.
    for (let i = 0; i < 50; i++) {
      if (calls < 50) names.add(`comes:${calls}:${i}`);
      else if (calls < 100) names.remove(`comes:${calls - 50}:${i}`);
    }
    calls++;
  } while (cursor !== 0);
  assert(calls > 100);
  const stayed = visited.filter((name) => name.startsWith("stays"));
  assertEquals(stayed.length, 2000);
  assertEquals(new Set(stayed).size, 2000);
});

Deno.test("HashTable.scan() allows the visitor to remove the record", () => {
  const names = new Names();
  for (let i = 0; i < 5000; i++) names.add(`${i}`);
  names.tables.scan(names.table, 0, Infinity, (record) => names.tables.remove(names.table, record));
  assertEquals(names.tables.size(names.table), 0);
});

Deno.test("HashTable.random() returns every record about as often", () => {
  const names = new Names();
  const counts = new Map<number, number>();
  for (let i = 0; i < 100; i++) counts.set(names.add(`${i}`), 0);
  const random = new SeededRandom(3);
  for (let i = 0; i < 100_000; i++) {
    const record = names.tables.random(names.table, random);
    counts.set(record, counts.get(record)! + 1);
  }
  for (const count of counts.values()) assert(count > 700 && count < 1300, `${count} of about 1000`);
  assertEquals(new Names().tables.random(new Names().table, random), 0);
});

Deno.test("HashTable.resize() follows a record that has moved", () => {
  const names = new Names();
  for (let i = 0; i < 100; i++) names.add(`${i}`);
  const record = names.find("7");
  const moved = names.tables.resize(names.table, record, 1000);
  assertEquals(names.find("7"), moved);
  assertEquals(names.all().length, 100);
});

Deno.test("HashTable.reserve() makes a table that works like one that has grown", () => {
  const texts = Array.from({ length: 5000 }, (_, i) => `name:${i}`);
  const grown = new Names();
  for (const text of texts) grown.add(text);
  for (const size of [0, 1000, 1025, 3000, 4096, 20_000]) {
    const names = new Names();
    const before = names.arena.usedBytes;
    names.tables.reserve(names.table, size);
    for (const text of texts) names.add(text);
    assertEquals(names.all(), grown.all());
    for (const text of texts) names.remove(text);
    assertEquals([names.all(), names.arena.usedBytes], [[], before]);
  }
});

Deno.test("HashTable.scan() takes several calls for a long run of empty buckets", () => {
  const names = new Names();
  // These hashes are in the second half of the order.
  for (let i = 0; i < 4096; i++) names.add(`name:${i}`, 2 * i + 1);
  let visited = 0;
  let cursor = names.tables.scan(names.table, 0, 1, () => visited++);
  assertEquals(visited, 0);
  while (cursor !== 0) cursor = names.tables.scan(names.table, cursor, 1, () => visited++);
  assertEquals(visited, 4096);
});

Deno.test("HashTable takes few steps for names that were chosen to collide", () => {
  const hashes = [() => 7, (i: number) => i << 16, (i: number) => i % 3, (i: number) => i % 2 === 0 ? i : i % 5 << 20];
  for (const hashOf of hashes) {
    const names = new Names();
    const { arena, tables, table } = names;
    const random = new SeededRandom(1);
    const expected = new Map<number, number>();
    let reads = 0;
    arena.get = (block, word) => (reads++, Arena.prototype.get.call(arena, block, word));
    arena.wordsOf = (block) => (reads++, Arena.prototype.wordsOf.call(arena, block));
    const steps = 20_000;
    for (let step = 0; step < steps; step++) {
      const i = random.below(12_000);
      const record = names.find(`${i}`, hashOf(i));
      assert(record === (expected.get(i) ?? 0));
      if (record === 0) expected.set(i, names.add(`${i}`, hashOf(i)));
      else if (step % 2 === 0) expected.set(i, tables.resize(table, record, 32 + random.below(100)));
      else {
        tables.remove(table, record);
        arena.free(record);
        expected.delete(i);
      }
    }
    assert(reads < 600 * steps, `${reads / steps} reads for a change among ${expected.size} names`);
    tables.freeAll(table, 0, Infinity);
    assertEquals(arena.usedBytes, 0);
  }
});
