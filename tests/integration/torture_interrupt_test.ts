/** Ctrl-C during `dynomite torture` leaves no process and no file behind. */
import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { ownCommand, ownEnvironment, runProgram } from "../support/program.ts";

Deno.test("dynomite torture ends all nodes when it is interrupted, also a frozen one", async () => {
  const temporary = await Deno.makeTempDir();
  const [program, ...args] = ownCommand;
  const child = new Deno.Command(program!, {
    // In both layouts, one of its first faults freezes a node.
    args: [...args, "torture", "--seed", "3", "--clients", "2"],
    env: { ...ownEnvironment, TMPDIR: temporary },
    stdin: "null",
    stdout: "piped",
    stderr: "inherit",
  }).spawn();
  let output = "";
  const frozen = Promise.withResolvers<void>();
  const read = (async () => {
    for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
      output += text;
      if (output.includes(" froze ")) frozen.resolve();
    }
  })();
  await Promise.race([frozen.promise, read]);
  assertMatch(output, / froze /);
  child.kill("SIGINT");
  assertEquals((await child.status).code, 130);
  await read;
  assertMatch(output, /\ninterrupted; all nodes are stopped\n$/);
  // An executable with an older runtime can't start the default layout, and says so.
  assertMatch(output, /^(seed 3: starting 3 nodes with --host|.* Deno 2\.9 .*; using --layout datacenters\nseed 3: )/);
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
