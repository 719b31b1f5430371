import { assertEquals } from "@std/assert";
import { isLocal, isLoopback } from "../../../../core/system/transport.ts";

Deno.test("isLoopback() is true for loopback addresses in every form", () => {
  for (const address of ["127.0.0.1", "127.8.9.10", "::1", "::ffff:127.0.0.1", "::FFFF:127.3.2.1", "::ffff:7f00:1"]) {
    assertEquals([address, isLoopback(address)], [address, true]);
  }
  for (
    const address of ["10.0.0.1", "128.0.0.1", "::2", "::ffff:10.0.0.1", "::ffff:8000:1", "127.0.0.1.evil.com", ""]
  ) {
    assertEquals([address, isLoopback(address)], [address, false]);
  }
});

Deno.test("isLocal() is true for unix sockets and loopback hosts", () => {
  const tcp = (host: string) => isLocal({ kind: "tcp", host, port: 6379 });
  assertEquals([isLocal({ kind: "unix", path: "/run/redis.sock" }), tcp("localhost"), tcp("127.0.0.2")], [
    true,
    true,
    true,
  ]);
  assertEquals([tcp("redis"), tcp("10.0.0.1")], [false, false]);
});
