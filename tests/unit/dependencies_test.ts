/** The packages of the program (deno.lock) and those of the tests (tests/deno.lock). */
import { assert, assertEquals } from "@std/assert";
import ownText from "../../deno.lock" with { type: "text" };
import testsText from "../deno.lock" with { type: "text" };

const packagesOf = (lock: string) => Object.keys(JSON.parse(lock).npm);

Deno.test("deno.lock has at most 50 packages: the first start of the program downloads all of them", () => {
  const own = packagesOf(ownText);
  assert(own.length <= 50, own.join(", "));
});

Deno.test("tests/deno.lock has the same versions of the program's packages", () => {
  const tested = new Set(packagesOf(testsText));
  assertEquals(packagesOf(ownText).filter((name) => !tested.has(name)), []);
});
