import { assert, assertEquals } from "@std/assert";
import { decodeLatin1, encodeLatin1 } from "../../../../../../core/lib/bytes.ts";
import { SeededRandom } from "../../../../../../core/system/random.ts";
import { End, PackedList } from "../../../../../../core/storage/embedded/data_types/packed_list.ts";
import { Arena } from "../../../../../../core/storage/embedded/memory/arena.ts";

const read = (list: PackedList) => decodeLatin1(list.read().view());

/** All elements, read from both ends. */
function contentOf(list: PackedList, size: number): string[] {
  if (size === 0) return [];
  list.seek(0, size);
  const forwards = Array.from({ length: size }, () => {
    list.next();
    return read(list);
  });
  list.seek(size, size);
  const backwards = Array.from({ length: size }, () => {
    list.previous();
    return read(list);
  });
  assertEquals(backwards.reverse(), forwards);
  return forwards;
}

function listOf(...values: readonly string[]): PackedList {
  const list = new PackedList(new Arena());
  for (const value of values) list.push(End.Right, encodeLatin1(value));
  return list;
}

Deno.test("PackedList continues at the other end", () => {
  const list = listOf("a", "b", "c");
  list.seek(0, 3);
  list.previous();
  assertEquals(read(list), "c");
  list.next();
  list.next();
  assertEquals(read(list), "a");
});

Deno.test("PackedList.remove() leaves the cursor between the neighbours, in both directions", () => {
  for (const large of ["b", "b".repeat(9000)]) {
    const list = listOf("a", large, "c", "d");
    list.seek(1, 4);
    list.next();
    list.remove();
    list.next();
    assertEquals(read(list), "c");
    list.previous();
    list.remove();
    list.previous();
    assertEquals(read(list), "a");
    assertEquals(contentOf(list, 2), ["a", "d"]);
  }
});

Deno.test("PackedList.replace() returns the memory of a large element", () => {
  const arena = new Arena();
  const list = new PackedList(arena);
  list.push(End.Left, new Uint8Array(1 << 20));
  list.seek(0, 1);
  list.next();
  list.replace(encodeLatin1("small"));
  assertEquals(contentOf(list, 1), ["small"]);
  assert(arena.usedBytes < 100, `it uses ${arena.usedBytes} bytes`);
});

Deno.test("PackedList returns memory when a long list becomes short", () => {
  for (const end of [End.Left, End.Right]) {
    const arena = new Arena();
    const list = new PackedList(arena);
    for (let i = 0; i < 1000; i++) list.push(end, encodeLatin1(`element ${i}`));
    list.drop(999, end);
    assertEquals(contentOf(list, 1), ["element 0"]);
    assert(arena.usedBytes < 100, `it uses ${arena.usedBytes} bytes`);
  }
});

Deno.test("PackedList does the same as an array, and returns all memory", () => {
  for (let seed = 1; seed <= 16; seed++) {
    const random = new SeededRandom(seed);
    const arena = new Arena();
    const list = new PackedList(arena);
    const model: string[] = [];
    // Some need the long form of a length, or a chunk of their own.
    const newValue = () => {
      const digit = String(random.below(10));
      return digit.repeat([0, 1, 5, 126, 127, 2000, 5000, 40_000][random.below(seed % 8 + 1)]!);
    };
    for (let step = 0; step < 600; step++) {
      const value = newValue();
      const bytes = encodeLatin1(value);
      const index = random.below(model.length + 1);
      const isInside = index < model.length;
      const end = random.below(2) as End;
      switch (random.below(8)) {
        case 0:
        case 1:
        case 2:
          list.push(end, bytes);
          end === End.Left ? model.unshift(value) : model.push(value);
          break;
        case 3: {
          const count = Math.min(random.below(5), model.length);
          list.drop(count, end);
          end === End.Left ? model.splice(0, count) : model.splice(model.length - count);
          break;
        }
        case 4:
          if (model.length === 0) break;
          list.seek(index, model.length);
          list.insert(bytes);
          model.splice(index, 0, value);
          break;
        case 5:
        case 6:
          if (!isInside) break;
          list.seek(index, model.length);
          list.next();
          assertEquals(read(list), model[index]);
          list.remove();
          model.splice(index, 1);
          break;
        default:
          if (!isInside) break;
          list.seek(index + 1, model.length);
          list.previous();
          list.replace(bytes);
          model[index] = value;
      }
      if (model.length > 0) {
        const found = (end === End.Left ? model : model.toReversed()).slice(0, index).indexOf(value);
        const count = Math.min(index, model.length);
        list.seek(0, model.length);
        assertEquals(list.search(bytes, count, end), found < 0 ? count : found);
      }
      if (step % 50 === 0) assertEquals(contentOf(list, model.length), model, `seed ${seed}, step ${step}`);
    }
    assertEquals(contentOf(list, model.length), model, `seed ${seed}`);
    if (model.length > 0) {
      const copy = new PackedList(arena);
      copy.first = list.copy();
      assertEquals(contentOf(copy, model.length), model, `copy with seed ${seed}`);
      copy.clear();
    }
    list.clear();
    assertEquals(arena.usedBytes, 0, `seed ${seed}`);
  }
});
