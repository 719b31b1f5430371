/** Each library costs start time and memory, so those that only commands need are loaded on demand. */
import { assertEquals } from "@std/assert";
import { runTool } from "../support/run_tool.ts";

interface Module {
  readonly specifier: string;
  readonly npmPackage?: string;
  readonly dependencies?: readonly { readonly code?: { readonly specifier: string }; readonly isDynamic?: boolean }[];
}

const root = new URL("../../", import.meta.url);
const { stdout } = await runTool(Deno.execPath(), ["info", "--json", new URL("main.ts", root).href]);
const graph: { modules: readonly Module[]; redirects: Readonly<Record<string, string>> } = JSON.parse(stdout);
const modules = new Map(graph.modules.map((module) => [module.specifier, module]));

/** The packages that these files import statically, directly or not. */
function librariesOf(...paths: string[]): string[] {
  const loaded = new Set(paths.map((path) => modules.get(new URL(path, root).href)!));
  for (const { dependencies = [] } of loaded) {
    for (const { code, isDynamic } of dependencies) {
      if (code !== undefined && !isDynamic) loaded.add(modules.get(graph.redirects[code.specifier] ?? code.specifier)!);
    }
  }
  return [...new Set([...loaded].flatMap(({ npmPackage }) => npmPackage?.replace(/@\d.*/, "") ?? []))].sort();
}

Deno.test("a node starts without the libraries of commands", () => {
  assertEquals(librariesOf("conf/cli/process/program.ts", "conf/setup/join/joined_node.ts"), [
    "@exodus/bytes",
    "@logtape/logtape",
    "@opentelemetry/api",
    "deno-std",
    "hash-wasm",
    "luaparse",
    "re2js",
    "uplot",
    "valibot",
  ]);
});

Deno.test("a health check loads few libraries", () => {
  assertEquals(librariesOf("conf/cli/mod.ts", "conf/cli/status/healthcheck.ts"), [
    "@exodus/bytes",
    "deno-std",
    "valibot",
  ]);
});
