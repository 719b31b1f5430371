/** Ctrl-C during `dynomite torture` leaves no process and no file behind. */
import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { ownCommand, ownEnvironment, runProgram, until } from "../support/program.ts";

Deno.test("dynomite torture ends all nodes when it is interrupted, also a frozen one", async () => {
  const temporary = await Deno.makeTempDir();
  const [program, ...args] = ownCommand;
  const child = new Deno.Command(program!, {
    // Its first fault freezes a node.
    args: [...args, "torture", "--seed", "17"],
    env: { ...ownEnvironment, TMPDIR: temporary },
    stdin: "null",
    stdout: "piped",
    stderr: "inherit",
  }).spawn();
  let output = "";
  const read = (async () => {
    for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) output += text;
  })();
  try {
    await until("a node is frozen", () => / froze /.test(output), 60_000);
  } finally {
    child.kill("SIGINT");
  }
  assertEquals((await child.status).code, 130);
  await read;
  assertMatch(output, /\ninterrupted; all nodes are stopped\n$/);
  const firstPort = Number(/ top 127\.0\.0\.1:(\d+)/.exec(output)![1]);
  for (let node = 0; node < 6; node++) {
    await assertRejects(
      () => Deno.connect({ hostname: "127.0.0.1", port: firstPort + 10 * node }),
      Deno.errors.ConnectionRefused,
    );
  }
  assertEquals([...Deno.readDirSync(temporary)], []);
  await Deno.remove(temporary);
});

Deno.test("dynomite torture explains invalid options", async () => {
  const { code, stdout, stderr } = await runProgram(["torture", "--minutes", "0"], ".");
  assertEquals([code, stdout], [1, ""]);
  assertMatch(stderr, /^dynomite torture: option --minutes: expected an integer from 1 to 60, got "0"/);
});
