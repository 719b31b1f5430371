import { assertEquals } from "@std/assert";
import { NumberQueue } from "../../../../core/lib/number_queue.ts";
import { SeededRandom } from "../../../../core/system/random.ts";

Deno.test("NumberQueue has the numbers of an array after the same changes", () => {
  const [random, queue] = [new SeededRandom(1), new NumberQueue()];
  let array: number[] = [];
  for (let step = 0; step < 2_000; step++) {
    if (random.below(20) > 0) {
      const [index, value] = [Math.max(0, array.length + 3 - random.below(6)), -(2 ** 52) + step];
      queue.set(index, value);
      while (array.length < index) array.push(0);
      array[index] = value;
    } else {
      const start = random.below(array.length + 1);
      const end = Math.max(start, array.length - random.below(3));
      queue.keep(start, end);
      array = array.slice(start, end);
    }
    assertEquals(Array.from({ length: queue.length + 2 }, (_, i) => queue.at(i - 1)), [0, ...array, 0]);
  }
});
