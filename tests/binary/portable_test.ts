/** Uses no signal but SIGKILL, no unix socket and no other program, so it also runs on Windows. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { join } from "node:path";
import { sleep } from "../../core/system/clock.ts";
import { freePort, Program, runProgram } from "../support/program.ts";
import { RespClient } from "../support/resp_client.ts";

Deno.test("a node locks, flushes and rotates its data file, and has its keys after it was killed", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const [data, port, statsPort] = [`--data=${join(folder, "node.db")}`, freePort(), freePort()];
  const args = [data, `--port=${port}`, `--stats-port=${statsPort}`];
  const first = stack.use(await Program.start(args, folder));
  const writer = stack.use(await RespClient.connect(port));
  // The file is flushed in the background every second.
  for (let i = 0; i < 100; i++, await sleep(20)) {
    assertEquals((await writer.call("SET", `key ${i % 10}`, new Uint8Array(2 ** 20))).text, "OK");
  }
  const locked = stack.use(await Deno.open(join(folder, "node.db-reserve"), { read: true, write: true }));
  assertEquals(await locked.tryLock(true), false);
  first.kill("SIGKILL");
  assertEquals((await first.ended()).stderr.match(/(error|warning): .*/g), null);
  assertStringIncludes(stack.use(await Program.start(args, folder)).banner, "10 keys");
  assertEquals((await runProgram(["backup", "all.rdb", `127.0.0.1:${statsPort}`], folder)).code, 0);
});
