import { assertEquals } from "@std/assert";
import { prefixOf } from "../../../../../core/node/homes/contention.ts";

Deno.test("prefixOf() leaves out the last part of a key, and everything from its first id", () => {
  const prefixes = {
    "bull:mail:wait": "bull:mail:",
    "bull:mail:17:lock": "bull:mail:",
    "app1:locks/9f86d081-884c/a": "app1:locks/",
    "{bull:mail}:wait": "{bull:mail}:",
    ":1:lock_17": ":1:lock_",
    "jobs": "jobs",
    "17": "17",
    "gr\xc3\xb6\xc3\x9fe:1": "gr\xc3\xb6\xc3\x9fe:",
    "lock\xff\x00:1": "lock",
    "\x00a": "",
  };
  assertEquals(Object.keys(prefixes).sort().map(prefixOf), Object.entries(prefixes).sort().map(([, prefix]) => prefix));
});
