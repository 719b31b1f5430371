import { assertEquals } from "@std/assert";
import { Deque } from "../../../../core/lib/deque.ts";
import { SeededRandom } from "../../../../core/system/random.ts";

Deno.test("Deque behaves like an array", () => {
  const random = new SeededRandom(1);
  const [deque, array] = [new Deque<number>(), [] as number[]];
  for (let i = 0; i < 5000; i++) {
    const choice = random.below(100);
    if (choice < 52) {
      deque.push(i);
      array.push(i);
    } else if (choice < 98) assertEquals(deque.shift(), array.shift());
    else {
      const length = random.below(array.length + 2);
      deque.truncate(length);
      array.length = Math.min(length, array.length);
    }
    assertEquals([deque.length, deque.at(0), deque.at(array.length - 1)], [array.length, array[0], array.at(-1)]);
  }
  assertEquals([deque.slice(0), deque.slice(1, 3)], [array, array.slice(1, 3)]);
});
