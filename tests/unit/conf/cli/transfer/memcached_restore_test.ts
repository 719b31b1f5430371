import { assertRejects } from "@std/assert";
import { restoreItems } from "../../../../../conf/cli/transfer/memcached/restore.ts";
import { TransferError } from "../../../../../core/backup/errors.ts";

Deno.test("restoreItems() refuses a cluster whose time differs from this machine's, which would skip live items", async () => {
  const time = String(Math.floor(Date.now() / 1000) - 3600);
  const client = { name: "10.0.0.1:8102", expect: () => Promise.resolve([["time", time]]) };
  const args = [{}, { onConflict: "replace" }, { client }, {}] as unknown as Parameters<typeof restoreItems>;
  await assertRejects(() => restoreItems(...args), TransferError, "the clock of 10.0.0.1:8102 is");
});
