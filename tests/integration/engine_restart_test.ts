/** What the embedded engine writes to its file, and reads from it at the next start. */
import { assertEquals } from "@std/assert";
import { SystemClock } from "../../core/system/clock.ts";
import { decode, encode } from "../../core/lib/bytes.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { End } from "../../core/storage/embedded/data_types/lists.ts";
import { StringForm } from "../../core/storage/embedded/data_types/strings.ts";
import type { Dataset } from "../../core/storage/embedded/dataset.ts";
import { Engine } from "../../core/storage/embedded/engine.ts";
import { KeyType } from "../../core/storage/embedded/schema.ts";

const KEYS = 3000;
const CHANGES = 30_000;

/** The elements of a collection, as texts. */
function elementsOf({ hashes, sets, sortedSets, lists, keyspace }: Dataset, id: number): string[] {
  switch (keyspace.records.typeOf(id)) {
    case KeyType.Hash:
      return hashes.all(id).map((bytes) => decode(bytes));
    case KeyType.Set:
      return sets.all(id).map((bytes) => decode(bytes));
    case KeyType.List:
      return lists.all(id, keyspace.count).map((bytes) => decode(bytes));
    default:
      return sortedSets.elementsOf(id).map((member) =>
        `${decode(sortedSets.nameOf(id, member))} ${sortedSets.scoreOf(id, member)}`
      );
  }
}
/** The type, value, form and expiry of each key. */
function contentOf(engine: Engine): string[] {
  const dataset = engine.dataset(0);
  const { keyspace, listing, strings } = dataset;
  const { records } = keyspace;
  return [...listing.keys()].map((key) => {
    const id = keyspace.peek(key);
    const value = records.isString(id) ? decode(strings.copy(id)) : elementsOf(dataset, id).join();
    return [decode(key), records.typeOf(id), records.formOf(id), records.sizeOf(id), keyspace.expiresAt, value].join();
  });
}

/** Adds an element to the collection `key`, or changes one. */
function changeElement(
  { keyspace, hashes, sets, sortedSets, lists }: Dataset,
  key: Uint8Array,
  name: Uint8Array,
  value: Uint8Array,
): void {
  const type = [KeyType.Hash, KeyType.Set, KeyType.List, KeyType.SortedSet][key.at(-1)! % 4]!;
  if (keyspace.find(key) !== 0 && keyspace.type !== type) keyspace.delete(key);
  const id = keyspace.find(key) || keyspace.create(key, type);
  const { count } = keyspace;
  let isNew = true;
  if (type === KeyType.Hash) isNew = hashes.set(id, name, value);
  else if (type === KeyType.Set) isNew = sets.add(id, name);
  else if (type === KeyType.List) lists.push(id, End.Left, value);
  else {
    const member = sortedSets.member(id, name);
    if (member === 0) sortedSets.add(id, value.length - 50.5, name);
    else sortedSets.setScore(id, member, value.length - 50.5);
    isNew = member === 0;
  }
  if (isNew) keyspace.setCount(id, count + 1);
}

Deno.test("Engine finds keys again that were replaced, changed and removed in any order", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_restart_" });
  const random = new SeededRandom(20);
  const open = () => new Engine({ path: `${folder}/node.db`, clock: new SystemClock(), random, synchronous: "off" });
  const change = (engine: Engine, i: number) => {
    const dataset = engine.dataset(0);
    const { keyspace, strings } = dataset;
    const key = encode(`key:${random.below(KEYS)}`);
    const value = encode(`value ${i}`.padEnd(random.below(100), "."));
    const expiresAt = random.below(2) * (2e12 + i);
    const kind = random.below(10);
    if (kind === 0) keyspace.delete(key);
    else if (kind === 1) {
      keyspace.delete(key);
      strings.create(key, value, StringForm.Text);
    } else if (kind === 2 && keyspace.find(key) !== 0) keyspace.setExpiry(keyspace.id, expiresAt);
    else if (kind < 6) strings.set(key, value, expiresAt);
    else changeElement(dataset, key, encode(`element ${random.below(5)}`), value);
  };
  try {
    for (let start = 0; start < 3; start++) {
      const engine = open();
      for (let i = 0; i < CHANGES; i++) {
        change(engine, i);
        if (random.below(20) === 0) engine.commit();
      }
      engine.commit();
      const content = contentOf(engine);
      await engine.close();
      const next = open();
      assertEquals(contentOf(next), content);
      await next.close();
    }
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
