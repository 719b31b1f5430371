/**
 * fast-check with the seed of seed.ts, so that a property test checks the same values in every run. Await `fc.assert`,
 * even if the property is synchronous.
 */
import * as fc from "fast-check";
import { seed } from "./seed.ts";

fc.configureGlobal({ seed });

export default fc;
