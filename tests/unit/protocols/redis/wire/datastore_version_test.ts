import { assertEquals } from "@std/assert";
import { encode } from "../../../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../../../core/pipeline/reply.ts";
import { readVersion } from "../../../../../protocols/redis/wire/datastore_version.ts";

Deno.test("readVersion() finds the version of Redis and of Valkey", () => {
  const read = (...lines: readonly string[]) => {
    const text = `# Server\r\n${lines.map((line) => `${line}\r\n`).join("")}os:Linux\r\n`;
    return readVersion(Reply.of(encode(`$${text.length}\r\n${text}\r\n`)));
  };
  const redis = ["redis_version", "8.8.0"] as const;
  assertEquals(read(redis.join(":")), { server: "redis", version: "8.8.0", entries: [redis] });
  const valkey = [["redis_version", "7.2.4"], ["server_name", "valkey"], ["valkey_version", "9.1.0"]] as const;
  const lines = valkey.map((entry) => entry.join(":"));
  assertEquals(read(...lines), { server: "valkey", version: "9.1.0", entries: [...valkey] });
  assertEquals(read(), undefined);
  const error = encode("-NOPERM redis_version:1\r\n");
  assertEquals(readVersion(new Reply().set(error, 0, error.length, ReplyKind.Error)), undefined);
});
