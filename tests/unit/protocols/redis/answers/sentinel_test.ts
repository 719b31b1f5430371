import { assertEquals, assertStringIncludes } from "@std/assert";
import { RedisProtocol } from "../../../../../protocols/redis/protocol/mod.ts";
import { RedisAnswers } from "../../../../support/redis_answers.ts";

Deno.test("SENTINEL names this node as the master, whatever name a client knows, and the others as replicas", () => {
  const client = new RedisAnswers();
  const address = "*2\r\n$9\r\n127.0.0.1\r\n$4\r\n8102\r\n";
  assertEquals(client.line("SENTINEL GET-MASTER-ADDR-BY-NAME cache"), address);
  const masters = client.line("SENTINEL MASTERS");
  assertStringIncludes(masters, "*1\r\n*40\r\n$4\r\nname\r\n$8\r\nmymaster\r\n$2\r\nip\r\n$9\r\n127.0.0.1\r\n");
  assertStringIncludes(masters, "$19\r\nnum-other-sentinels\r\n$1\r\n1\r\n");
  for (const command of ["REPLICAS", "SLAVES", "SENTINELS"]) {
    assertStringIncludes(client.line(`SENTINEL ${command} cache`), "$2\r\nip\r\n$8\r\n10.0.0.2\r\n");
  }
  assertEquals(client.line("SENTINEL CKQUORUM cache").slice(0, 5), "+OK 2");
  assertStringIncludes(client.line("SENTINEL FAILOVER cache"), "needs ordered replication");
  assertStringIncludes(client.line("SENTINEL REMOVE cache"), "unknown subcommand");
});

Deno.test("a lost node is announced as one that sentinels have replaced", () => {
  const protocol = new RedisProtocol();
  const [lost, next] = [{ host: "10.0.0.2", port: 1 }, { host: "10.0.0.1", port: 2 }];
  const textOf = (names: readonly string[]) =>
    protocol.pubsub.switchMessages(lost, next, names, true).map((message) =>
      [1, 2].map((arg) => new TextDecoder().decode(message.arg(arg))).join(" ")
    );
  assertEquals(textOf([]), ["+sdown master mymaster 10.0.0.2 1", "+switch-master mymaster 10.0.0.2 1 10.0.0.1 2"]);
  assertEquals(textOf(["a", "b"]).length, 4);
});
