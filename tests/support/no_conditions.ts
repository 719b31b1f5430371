/** For the tests whose effects have no conditions. */
import type { ConditionCodec } from "../../core/effects/conditions.ts";

function fail(): never {
  throw new Error("the test's effects have no conditions");
}
export const noConditions: ConditionCodec = { meaningOf: fail, digestOf: fail, removalOf: fail };
