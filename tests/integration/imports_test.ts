/** The import rules of docs/internals/architecture.md, checked against the program. */
import { assert, assertEquals } from "@std/assert";

const root = new URL("../../", import.meta.url);

/** These folders are one layer: they may import each other. */
const shared = ["core/pipeline", "core/contracts", "core/reports"];
/** What every folder above that layer may import. */
const base = ["core/lib", "core/system", "core/effects", ...shared];
const belowNode = [
  ...base,
  ...["stats", "pubsub", "ring", "replication", "coordinator", "verify", "net", "storage"].map((name) =>
    `core/${name}`
  ),
];
const belowSetup = [...belowNode, "core/node", "core/admin", "core/telemetry", "protocols", "gossip", "conf"];
/** The folders that each folder may import, besides its own. A file belongs to the first one that contains it. */
const rules: Readonly<Record<string, readonly string[]>> = {
  "core/lib": [],
  "core/system": ["core/lib"],
  "core/effects": base,
  ...Object.fromEntries(shared.map((folder) => [folder, base])),
  "core/stats": base,
  "core/pubsub": base,
  "core/telemetry": base,
  "core/ring": base,
  "core/replication": [...base, "core/stats", "core/ring"],
  "core/coordinator": [...base, "core/stats", "core/pubsub", "core/ring", "core/replication"],
  "core/verify": [...base, "core/stats", "core/ring", "core/replication", "core/coordinator"],
  "core/net": [...base, "core/stats", "core/pubsub"],
  "core/storage": [...base, "core/stats", "core/ring", "core/net"],
  "core/admin": [...base, "core/stats", "core/ring"],
  "core/node": belowNode,
  "gossip": [...base, "core/ring"],
  "protocols/redis/transfer": [...base, "core/storage", "protocols"],
  "protocols": [...base, "core/stats", "core/pubsub", "core/net", "core/storage"],
  "conf/cli": [...belowSetup, "conf/setup", "protocols/redis/transfer"],
  "conf/setup": belowSetup,
  "conf": [...base, "core/ring"],
};
/** Where the program meets the machine. Everything else runs in the simulator. */
const edges = [
  "core/net/deno_transport.ts",
  "core/system/deno_process.ts",
  "core/system/archive_file.ts",
  "core/system/file_lock.ts",
  "core/system/read_error.ts",
  "core/system/deno_file_system.ts",
  "core/system/deno_page_cache.ts",
  "core/system/deno_tools.ts",
  "core/admin/",
  "protocols/redis/client/",
  "protocols/redis/transfer/",
  "gossip/seeds/",
  "conf/",
];

interface Import {
  readonly from: string;
  readonly to: string;
  readonly typeOnly: boolean;
}

async function* sourceFiles(folder: string): AsyncGenerator<string> {
  for await (const { name, isDirectory } of Deno.readDir(new URL(folder, root))) {
    if (isDirectory) yield* sourceFiles(`${folder}${name}/`);
    else if (name.endsWith(".ts")) yield `${folder}${name}`;
  }
}

function importsOf(path: string, text: string): Import[] {
  return [...text.matchAll(/^(?:import|export)( type)?\b([^;]*?)\bfrom "(\.[^"]+\.ts)"/gms)].map(
    ([, type, names, target]) => {
      const words = names!.replace(/[{}\s]+/g, " ").split(",").map((word) => word.trim()).filter((word) => word !== "");
      const typeOnly = type !== undefined || words.every((word) => word.startsWith("type "));
      return { from: path, to: new URL(target!, new URL(path, root)).href.slice(root.href.length), typeOnly };
    },
  );
}

function folderOf(path: string): string {
  return Object.keys(rules).find((name) => path.startsWith(`${name}/`)) ?? path;
}

function isAllowed({ from, to, typeOnly }: Import): boolean {
  const [source, target] = [folderOf(from), folderOf(to)];
  if (source.startsWith("protocols") && target === "protocols") {
    const protocolOf = (path: string) => path.split("/").length > 2 ? path.split("/")[1] : undefined;
    return protocolOf(from) === undefined || protocolOf(from) === protocolOf(to) || protocolOf(to) === undefined;
  }
  // The contracts name what is counted and subscribed to.
  if (shared.includes(source) && (target === "core/stats" || target === "core/pubsub")) return typeOnly;
  return source === target || rules[source]!.includes(target);
}

/** The groups of files in which each one imports every other one, directly or not (Tarjan's algorithm). */
function findCircles(imports: readonly Import[]): string[][] {
  const importsByFile = Map.groupBy(imports, ({ from }) => from);
  const circles: string[][] = [];
  const stack: string[] = [];
  const finished = new Set<string>();
  /** Returns the lowest index in the stack that the file reaches. */
  const visit = (file: string): number => {
    if (finished.has(file)) return Infinity;
    if (stack.includes(file)) return stack.indexOf(file);
    const index = stack.push(file) - 1;
    const lowest = Math.min(index, ...(importsByFile.get(file) ?? []).map(({ to }) => visit(to)));
    if (lowest < index) return lowest;
    const group = stack.splice(index);
    for (const member of group) finished.add(member);
    if (group.length > 1) circles.push(group.sort());
    return Infinity;
  };
  for (const file of importsByFile.keys()) visit(file);
  return circles;
}

const sources = new Map<string, string>();
for (const folder of ["core/", "protocols/", "gossip/", "conf/"]) {
  for await (const path of sourceFiles(folder)) sources.set(path, await Deno.readTextFile(new URL(path, root)));
}
const imports = [...sources].flatMap(([path, text]) => importsOf(path, text));

Deno.test("files import only what the import rules allow, and use Deno only at the edges", () => {
  const usesDeno = [...sources].filter(([, text]) => /^(?!\s*(\*|\/\/|\/\*)).*\bDeno\.\w/m.test(text));
  assert(imports.length > 500, "the imports were found");
  assertEquals(imports.filter((each) => !isAllowed(each)).map(({ from, to }) => `${from} imports ${to}`), []);
  assertEquals(usesDeno.map(([path]) => path).filter((path) => !edges.some((edge) => path.startsWith(edge))), []);
});

Deno.test("every source file is in a folder that has an import rule", () => {
  assertEquals([...sources.keys()].filter((path) => !(folderOf(path) in rules)), ["core/std.d.ts"]);
});

Deno.test("files don't import each other in a circle, not even their types", () => {
  assertEquals(findCircles(imports), []);
});
