import { assert, assertEquals, assertThrows } from "@std/assert";
import { SeededRandom } from "../../../../../../core/system/random.ts";
import { Arena } from "../../../../../../core/storage/embedded/memory/arena.ts";

const MB = 1 << 20;

/** Fills a block with bytes that depend on `seed`. */
function fill(arena: Arena, block: number, length: number, seed: number): void {
  const start = arena.startOf(block);
  arena.bytesOf(block).fill(seed % 251, start, start + length);
}
function assertFilled(arena: Arena, block: number, length: number, seed: number): void {
  assert(arena.copy(block, 0, length).every((byte) => byte === seed % 251), `block ${block} has its own content`);
}

Deno.test("Arena keeps the content of every block while others come and go", () => {
  const arena = new Arena();
  const random = new SeededRandom(1);
  const blocks: { block: number; length: number; seed: number }[] = [];
  for (let seed = 0; seed < 10_000; seed++) {
    const action = random.below(3);
    if (action === 0 && blocks.length > 0) {
      const index = random.below(blocks.length);
      const { block, length, seed } = blocks[index]!;
      assertFilled(arena, block, length, seed);
      arena.free(block);
      blocks[index] = blocks.at(-1)!;
      blocks.pop();
    } else if (action === 1 && blocks.length > 0) {
      const entry = blocks[random.below(blocks.length)]!;
      const length = lengthFrom(random);
      entry.block = arena.resize(entry.block, length);
      assertFilled(arena, entry.block, Math.min(length, entry.length), entry.seed);
      entry.length = length;
      fill(arena, entry.block, length, entry.seed);
    } else {
      const length = lengthFrom(random);
      const block = arena.allocate(length);
      fill(arena, block, length, seed);
      blocks.push({ block, length, seed });
    }
  }
  for (const { block, length, seed } of blocks) assertFilled(arena, block, length, seed);
  const needed = blocks.reduce((sum, { length }) => sum + length, 0);
  assert(arena.usedBytes >= needed && arena.usedBytes < 1.3 * needed, `${arena.usedBytes} for ${needed} bytes`);
  for (const { block } of blocks) arena.free(block);
  assertEquals(arena.usedBytes, 0);
  assertEquals(arena.reservedBytes, MB, "one segment is kept");
});

/** Mostly small, sometimes with a buffer of its own. */
function lengthFrom(random: SeededRandom): number {
  return 1 + random.below([100, 100, 1000, 100_000][random.below(4)]!);
}

Deno.test("Arena.allocate() uses freed memory for blocks of another size", () => {
  const arena = new Arena();
  for (const bytes of [16, 100, 1000, 30_000]) {
    const blocks = Array.from({ length: Math.floor(4 * MB / bytes) }, () => arena.allocate(bytes));
    assert(arena.reservedBytes <= 6 * MB, `${arena.reservedBytes} bytes for 4 MB in blocks of ${bytes}`);
    for (const block of blocks) arena.free(block);
  }
});

Deno.test("Arena.get() and set() use the words of a block", () => {
  const arena = new Arena();
  for (const bytes of [8, 100_000]) {
    const block = arena.allocate(bytes);
    arena.set(block, 1, -7);
    assertEquals(arena.get(block, 1), -7);
    assertEquals(arena.wordsOf(block)[arena.firstWordOf(block) + 1], -7);
    assertEquals([...arena.copy(block, 4, 4)], [249, 255, 255, 255]);
  }
});

Deno.test("Arena.free() refuses to free a block twice if its page is unused", () => {
  const arena = new Arena();
  for (const bytes of [8, 100_000]) {
    const block = arena.allocate(bytes);
    arena.free(block);
    assertThrows(() => arena.free(block), Error, "invariant violated");
  }
});

Deno.test("Arena.clear() keeps one segment for the next blocks", () => {
  const arena = new Arena();
  const blocks = Array.from({ length: 3000 }, () => arena.allocate(1000));
  const { buffer } = arena.bytesOf(blocks[0]!);
  for (const block of blocks) fill(arena, block, 1000, 7);
  arena.clear();
  assertEquals([arena.usedBytes, arena.reservedBytes], [0, MB]);
  const next = Array.from({ length: MB / 64 }, () => arena.allocate(64));
  assertEquals(new Set(next).size, next.length);
  assert(next.every((block) => arena.bytesOf(block).buffer === buffer));
});
