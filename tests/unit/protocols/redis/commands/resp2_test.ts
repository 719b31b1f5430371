/** tests/integration/resp2_replies_test.ts compares the replies to all commands of Redis 7.0 with a server. */
import { assertEquals } from "@std/assert";
import { Reply } from "../../../../../core/pipeline/reply.ts";
import { Resp2Replies } from "../../../../../protocols/redis/commands/resp2.ts";
import { rowOf } from "../../../../../protocols/redis/commands/rows.ts";
import { table } from "../../../../support/redis_requests.ts";
import { fromLatin1, latin1 } from "../../../../support/resp_value.ts";

Deno.test("Resp2Replies.convert() flattens the replies to VSIM", () => {
  const replies = new Resp2Replies(table);
  const command = { ...table.find("get")!, name: "vsim", row: rowOf("vsim") };
  const convert = (text: string) => latin1(replies.convert(command, 5, Reply.of(fromLatin1(text))).copyBytes());
  // As Redis 8.8 replies to `VSIM key ELE a`, and with WITHSCORES, WITHSCORES WITHATTRIBS.
  const [a, b] = ["$1\r\na\r\n", "$1\r\nb\r\n"];
  const score = "$3\r\n0.5\r\n";
  assertEquals(convert(`*2\r\n${a}${b}`), `*2\r\n${a}${b}`);
  assertEquals(convert(`%2\r\n${a},0.5\r\n${b},0.5\r\n`), `*4\r\n${a}${score}${b}${score}`);
  assertEquals(
    convert(`%2\r\n${a}*2\r\n,0.5\r\n${b}${b}*2\r\n,0.5\r\n_\r\n`),
    `*6\r\n${a}${score}${b}${b}${score}$-1\r\n`,
  );
  assertEquals(convert("%0\r\n"), "*0\r\n");
});

Deno.test("Resp2Replies.convert() takes the reply of a script that returns a table which contains itself", () => {
  const nested = "*1\r\n".repeat(100_000);
  const reply = new Resp2Replies(table).convert(table.find("eval")!, 3, Reply.of(fromLatin1(`${nested}_\r\n`)));
  assertEquals(latin1(reply.copyBytes()), `${nested}$-1\r\n`);
});
