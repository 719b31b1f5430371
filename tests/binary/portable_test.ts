/** Uses no signal but SIGKILL, no unix socket and no other program, so it also runs on Windows. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import { join } from "node:path";
import { sleep } from "../../core/system/clock.ts";
import { freePort, Program, runProgram } from "../support/program.ts";
import { RespClient } from "../support/resp_client.ts";

Deno.test("a node locks, flushes and rotates its data file, and has its keys after it was killed", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const [data, port] = [`--data=${join(folder, "node.db")}`, freePort()];
  const portsOf = (port: number) => [`--host=127.0.0.1:${freePort()}`, `--port=${port}`, `--stats-port=${freePort()}`];
  const first = stack.use(await Program.start([data, ...portsOf(port), "--set=redis_cluster=false"], folder));
  const writer = stack.use(await RespClient.connect(port));
  // The file is flushed in the background every second.
  for (let i = 0; i < 100; i++, await sleep(20)) {
    assertEquals((await writer.call("SET", `key ${i % 10}`, new Uint8Array(2 ** 20))).text, "OK");
  }
  assertStringIncludes((await runProgram([data, ...portsOf(freePort())], folder)).stderr, "in use by another process");
  first.kill("SIGKILL");
  assertEquals((await first.ended()).stderr.match(/(error|warning): .*/g), null);
  assertStringIncludes(stack.use(await Program.start([data], folder)).banner, "10 keys");
  assertEquals((await runProgram(["backup", "all.rdb", data], folder)).code, 0);
});
