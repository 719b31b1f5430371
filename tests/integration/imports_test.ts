/** The import rules of docs/internals/architecture.md, checked against the program. */
import { assert, assertEquals } from "@std/assert";

const root = new URL("../../", import.meta.url);

/** The files that are directly in a folder, as one of its parts. */
const FILES = ".";

/**
 * The parts of a folder, from the top layer down. A part may import only from lower layers, so the parts of one layer
 * don't import each other.
 */
const layers: Readonly<Record<string, readonly string[]>> = {
  "": ["conf", "gossip protocols", "core"],
  "conf/": ["tools", "cli", "setup cluster transfer", "options"],
  "protocols/": [FILES, "redis memcached dnode"],
  "protocols/redis/": [
    FILES,
    "server oracle",
    "protocol",
    "answers",
    "spanning",
    "session",
    "feed",
    "engine",
    "acl",
    "effects",
    "commands",
    "handlers",
    "rdb",
    "wire",
  ],
  "core/": [
    "node admin telemetry",
    "verify storage",
    "coordinator net",
    "replication",
    "frontend ring backup",
    "pubsub reports",
    "contracts",
    "effects stats",
    "pipeline",
    "system",
    "lib",
  ],
  "core/storage/": ["conversions", FILES, "embedded"],
  "core/replication/": [
    FILES,
    "control",
    "running",
    "requests pubsub feed",
    "replica",
    "membership health log",
    "messages",
    "cluster",
  ],
  "core/replication/replica/": [FILES, "datacenters", "follower residency", "primary", "transactions eviction", "base"],
};

/** The parts of `core` that every folder above them may import. */
const base = "frontend reports contracts effects pipeline system lib";
/** Folders that may not import all the parts of `core` below them, and those that they may import besides `base`. */
const partsOfCore: Readonly<Record<string, string>> = {
  "core/pubsub/": "",
  "core/ring/": "",
  "core/backup/": "",
  "core/telemetry/": "",
  "core/replication/": "stats ring",
  "core/coordinator/": "stats pubsub ring replication",
  "core/verify/": "stats ring replication coordinator",
  "core/net/": "stats pubsub",
  "core/storage/": "stats ring net",
  "core/admin/": "stats ring",
  "gossip/": "ring",
  "protocols/": "stats pubsub net storage",
  "conf/options/": "ring",
  "conf/cluster/": "ring",
  "conf/transfer/": "storage backup",
};
/** Folders that a node doesn't load, and the folders that may import them. */
const importers: Readonly<Record<string, readonly string[]>> = {
  "core/backup/": ["conf/transfer/", "conf/cli/", "conf/tools/"],
  "conf/transfer/": ["conf/cli/", "conf/tools/"],
  "protocols/redis/oracle/": ["conf/tools/"],
};
/** What a protocol shares with the backup agent: the exceptions to `importers`. */
const backupContracts = [
  "core/backup/backup_source.ts",
  "core/backup/errors.ts",
  "core/backup/frames.ts",
  "core/backup/saved_rules.ts",
];
/** Where the program meets the machine. Everything else runs in the simulator. */
const edges = [
  "core/net/deno_transport.ts",
  "core/system/deno_process.ts",
  "core/system/keepalive.ts",
  "core/system/archive_file.ts",
  "core/system/file_lock.ts",
  "core/system/read_error.ts",
  "core/system/deno_file_system.ts",
  "core/system/deno_page_cache.ts",
  "core/system/deno_tools.ts",
  "core/admin/",
  "core/backup/",
  "protocols/redis/wire/client/",
  "protocols/redis/oracle/resp_client.ts",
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

/** The part of `folder` that the file is in. */
function partOf(path: string, folder: string): string {
  const [name, ...below] = path.slice(folder.length).split("/");
  return below.length === 0 ? FILES : name!;
}

/** Counts from the top; -1 if the part has no layer. */
function layerOf(path: string, folder: string): number {
  return layers[folder]!.findIndex((layer) => layer.split(" ").includes(partOf(path, folder)));
}

function goesDown({ from, to }: Import): boolean {
  return Object.keys(layers).filter((folder) => from.startsWith(folder) && to.startsWith(folder))
    .every((folder) => partOf(from, folder) === partOf(to, folder) || layerOf(from, folder) < layerOf(to, folder));
}

function isAllowed({ from, to, typeOnly }: Import): boolean {
  if (from.startsWith("protocols/") && backupContracts.includes(to)) return true;
  const restricted = Object.keys(importers).find((folder) => to.startsWith(folder) && !from.startsWith(folder));
  if (restricted !== undefined) return importers[restricted]!.some((folder) => from.startsWith(folder));
  if (!to.startsWith("core/")) return true;
  const part = partOf(to, "core/");
  // The contracts name what is counted and subscribed to.
  if (/^core\/(frontend|reports|contracts)\//.test(from) && ["stats", "pubsub"].includes(part)) return typeOnly;
  const folder = Object.keys(partsOfCore).find((folder) => from.startsWith(folder));
  return folder === undefined || to.startsWith(folder) || `${base} ${partsOfCore[folder]}`.split(" ").includes(part);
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

const describe = ({ from, to }: Import) => `${from} imports ${to}`;

Deno.test("imports only go down the layers", () => {
  assert(imports.length > 500, "the imports were found");
  assertEquals(imports.filter((each) => !goesDown(each)).map(describe), []);
});

Deno.test("the layers refuse an import that goes up, or sideways", () => {
  const cases = [
    ["core/replication/log/a.ts", "core/replication/cluster/b.ts", true],
    ["core/replication/log/a.ts", "core/replication/replica/base/b.ts", false],
    ["core/replication/log/a.ts", "core/replication/health/b.ts", false],
    ["core/replication/replica/base/a.ts", "core/replication/replica/b.ts", false],
    ["core/pipeline/a.ts", "core/contracts/b.ts", false],
    ["protocols/redis/a.ts", "protocols/memcached/b.ts", false],
    ["protocols/redis/engine/a.ts", "protocols/redis/handlers/b.ts", true],
    ["protocols/redis/wire/a.ts", "protocols/redis/commands/b.ts", false],
    ["core/node/a.ts", "gossip/b.ts", false],
  ] as const;
  for (const [from, to, expected] of cases) {
    assertEquals(goesDown({ from, to, typeOnly: true }), expected, `${from} imports ${to}`);
  }
});

Deno.test("files import only what the import rules allow, and use Deno only at the edges", () => {
  const usesDeno = [...sources].filter(([, text]) => /^(?!\s*(\*|\/\/|\/\*)).*\bDeno\.\w/m.test(text));
  assertEquals(imports.filter((each) => !isAllowed(each)).map(describe), []);
  assertEquals(usesDeno.map(([path]) => path).filter((path) => !edges.some((edge) => path.startsWith(edge))), []);
});

Deno.test("every source file is in a layer", () => {
  const lacksLayer = (path: string) =>
    Object.keys(layers).some((folder) => path.startsWith(folder) && layerOf(path, folder) < 0);
  assertEquals([...sources.keys()].filter(lacksLayer), []);
});

Deno.test("files don't import each other in a circle, not even their types", () => {
  assertEquals(findCircles(imports), []);
});
