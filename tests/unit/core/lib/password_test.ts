import { assertEquals } from "@std/assert";
import { isPassword } from "../../../../core/lib/password.ts";

Deno.test("isPassword() accepts only the same string", () => {
  const passwords = ["", "\0", "a", "A", "aa", "a\0", "é", "e\u0301", "\ud800", "\ufffd"];
  for (const expected of passwords) assertEquals(passwords.filter((given) => isPassword(expected, given)), [expected]);
});
