import { assertEquals } from "@std/assert";
import { type Capacity, findLimits } from "../../../../core/contracts/capacity.ts";

Deno.test("findLimits() names what is nearly used up, but not memory that makes room by itself", () => {
  const find = (capacity: Capacity) => findLimits(capacity, 0).map(({ text, failing }) => text + (failing ? "!" : ""));
  const [use, day] = [{ usedBytes: 95, limitBytes: 100, isFull: false, makesRoom: false }, 86_400_000];
  assertEquals(find({ memory: { ...use, makesRoom: true }, disk: { ...use, usedBytes: 89 }, expiresAt: 14 * day }), []);
  assertEquals(find({ memory: use, expiresAt: 3 * day }), [
    "its memory is 95% full",
    "a certificate expires in 3 days",
  ]);
  assertEquals(find({ disk: { ...use, isFull: true }, expiresAt: -1 }), [
    "its disk is full",
    "a certificate has expired!",
  ]);
});
