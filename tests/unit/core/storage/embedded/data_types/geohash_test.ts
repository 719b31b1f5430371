import { assert } from "@std/assert";
import { distanceBetween, isInReach, reachOf } from "../../../../../../core/storage/embedded/data_types/geohash.ts";
import { SeededRandom } from "../../../../../../core/system/random.ts";

Deno.test("reachOf() covers the edge of a circle, even near the poles and across the date line", () => {
  const random = new SeededRandom(1);
  const upTo = (max: number) => (2 * random.next() - 1) * max;
  for (let i = 0; i < 20_000; i++) {
    const center = { longitude: upTo(180), latitude: upTo(85) };
    const point = {
      longitude: (center.longitude + upTo(180 / 10 ** random.below(7)) + 540) % 360 - 180,
      latitude: Math.max(-85, Math.min(85, center.latitude + upTo(90 / 10 ** random.below(7)))),
    };
    assert(isInReach(center, reachOf({ center, radius: distanceBetween(center, point) }), point), `point ${i}`);
  }
});
