import { assert, assertEquals } from "@std/assert";
import { compileArguments, fileNameFor, targets } from "../../../../../conf/tools/build/compile_command.ts";
import denoJson from "../../../../../deno.json" with { type: "json" };

const compilation = {
  output: "dist/dynomite",
  triple: undefined,
  include: ["commit.txt"],
  envFile: "env",
  main: "main.ts",
};

Deno.test("compileArguments() has the flags of deno task start, no other permission, and no prompt", () => {
  const args = compileArguments(compilation);
  const { sys, env } = denoJson.permissions.start;
  const started = [
    ...denoJson.tasks.start.command.split(" ").filter((word) => /^--(allow|v8-flags)/.test(word)),
    ...["net", "read", "write", "run", `sys=${sys.join()}`, `env=${env.join()}`].map((name) => `--allow-${name}`),
  ];
  assertEquals(args.filter((word) => /^--(allow|v8-flags)/.test(word)), started);
  assert(started.some((flag) => flag.startsWith("--v8-flags=")));
  assert(!started.some((flag) => ["--allow-all", "--allow-env", "--allow-sys", "--allow-ffi"].includes(flag)));
  assert(args.includes("--no-prompt"));
  assert(args.includes("--no-code-cache"));
});

Deno.test("compileArguments() names target, files and output", () => {
  const args = compileArguments({ ...compilation, triple: "x86_64-apple-darwin" });
  assertEquals(args.slice(args.indexOf("--target")), [
    ...["--target", "x86_64-apple-darwin"],
    ...["--include", "commit.txt"],
    "--env-file=env",
    ...["--output", "dist/dynomite", "main.ts"],
  ]);
});

Deno.test("fileNameFor() returns a name for each platform", () => {
  const names = targets.map((target) => fileNameFor(target, "1.2.3"));
  assertEquals(names, [
    "dynomite-1.2.3-linux-x64",
    "dynomite-1.2.3-linux-arm64",
    "dynomite-1.2.3-macos-x64",
    "dynomite-1.2.3-macos-arm64",
    "dynomite-1.2.3-windows-x64.exe",
  ]);
});
