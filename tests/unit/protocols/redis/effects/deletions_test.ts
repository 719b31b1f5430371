import { assertEquals } from "@std/assert";
import { ByteWriter, decode, encode } from "../../../../../core/lib/bytes.ts";
import { Deletions } from "../../../../../protocols/redis/effects/deletions.ts";

Deno.test("Deletions writes DELs with one key as one command", () => {
  const deletions = new Deletions();
  const add = (request: string) => {
    const bytes = encode(`+${request}`);
    return deletions.add(bytes, 1, bytes.length);
  };
  const out = new ByteWriter();
  assertEquals(deletions.write(out), 0);
  assertEquals(add("*2\r\n$3\r\nDEL\r\n$1\r\na\r\n"), true);
  assertEquals(add("*2\r\n$4\r\nINCR\r\n$1\r\na\r\n"), false);
  assertEquals(add("*3\r\n$3\r\nDEL\r\n$1\r\na\r\n$1\r\nb\r\n"), false);
  assertEquals(add("*2\r\n$3\r\nDEL\r\n$2\r\nbc\r\n"), true);
  assertEquals(deletions.write(out), 1);
  assertEquals(decode(out.take()), "*3\r\n$6\r\nUNLINK\r\n$1\r\na\r\n$2\r\nbc\r\n");
  assertEquals(deletions.write(out), 0);
});
