/**
 * The fixture has the files, in base64, that `backup --follow` of commit ad28db52 wrote: a snapshot, then a transaction,
 * a deletion, a write to database 3, a FLUSHALL and one more write.
 */
import { dirname } from "node:path";
import archive from "../fixtures/backup_archive.json" with { type: "json" };
import { RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode } from "../support/test_node.ts";
import { assertData, dataOf, fill, Folder, statsOf } from "../support/transfers.ts";

const moments = {
  "--at=latest": [["SET", "late", 1]],
  "--before-flush=latest": [["SET", "early", 2], ["RPUSH", "list", "a", "b", "c"], ["SELECT", 3], [
    "SET",
    "other",
    "x",
    "PXAT",
    9e12,
  ]],
};

Deno.test("dynomite restore reads an archive of the first format", async () => {
  await using folder = new Folder();
  for (const [name, text] of Object.entries(archive)) {
    const path = `${folder.path}/archive/${name}`;
    Deno.mkdirSync(dirname(path), { recursive: true });
    Deno.writeFileSync(path, Uint8Array.fromBase64(text));
  }
  for (const [flag, writes] of Object.entries(moments)) {
    await using node = await startEmbeddedNode();
    using client = await RespClient.connect(node.port);
    await fill(client, writes);
    const expected = await dataOf(client);
    await fill(client, [["FLUSHALL"]]);
    await folder.output("restore", "archive", ...statsOf(node), flag);
    await assertData(client, expected);
  }
});
