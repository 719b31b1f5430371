/** Commands find a node by `--data`, whatever flags it was started with. */
import { assertEquals } from "@std/assert";
import { findConf } from "../../conf/cli/shared/arguments.ts";
import { emptyNodeFile, nodeFileOf, writeNodeFile } from "../../conf/options/node_file.ts";

Deno.test("--data finds a node that was started as a spare with --replace-after", async () => {
  const folder = await Deno.makeTempDir();
  try {
    const data = `${folder}/node.db`;
    const joining = { join: "a.example", secret: "0123456789abcdef", spare: "true", replace_after: "3s" };
    writeNodeFile(nodeFileOf(data), {
      ...emptyNodeFile,
      flags: { host: "b.example", stats_port: "15033", ...joining },
    });
    const { statsListen } = (await findConf({ data }))!;
    assertEquals(statsListen.kind === "tcp" && statsListen.port, 15033);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
