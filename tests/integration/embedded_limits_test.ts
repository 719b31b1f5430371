/** Commands that the embedded engine doesn't support, and replies that differ from those of Redis. */
import { assert, assertEquals } from "@std/assert";
import { parse } from "../support/examples/mod.ts";
import { RespClient, showCommand } from "../support/resp_client.ts";
import { startEmbeddedNode } from "../support/test_node.ts";

const unsupported = parse(`
JSON.SET doc $ 1
JSON.GET doc
JSON.DEL doc
`);

Deno.test("embedded engine names an unsupported command in the error, and keeps the connection open", async () => {
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  for (const command of unsupported) {
    const { type, text } = await client.call(...command);
    assertEquals(type, "-", showCommand(command));
    assertEquals(
      text,
      `ERR the embedded engine does not support ${command[0]}; it works with Redis 8 as the datastore`,
    );
  }
  assertEquals((await client.call("PING")).text, "PONG");
});

Deno.test("HELP lists the subcommands of a command, including refused ones", async () => {
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  for (
    const [container, ...subcommands] of [
      ["OBJECT", "ENCODING key", "FREQ key", "IDLETIME key", "REFCOUNT key", "HELP"],
      ["MEMORY", "USAGE key [SAMPLES count]", "PURGE", "HELP"],
      ["CLIENT", "ID", "SETNAME connection-name"],
      ["MODULE", "LIST", "LOAD"],
    ]
  ) {
    const lines = (await client.call(container!, "HELP")).items!.map(({ text }) => text);
    assertEquals(lines[0], `${container} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:`);
    for (const subcommand of subcommands) assert(lines.includes(subcommand), `${subcommand} in ${lines.join("\n")}`);
  }
});
