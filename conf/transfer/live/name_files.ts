/**
 * A set of names on disk, each of which is fresh or stale. It is divided by hash into append-only files, so a change
 * reads nothing, and only one part has to fit into memory.
 *
 * A line is a JSON array: `["add", ...names]`, `["remove", ...names]`, or `["stale"]` for all earlier names.
 */
import { appendLocal, openLocal, readLocal, sizeOfLocal } from "../../../core/backup/scratch.ts";
import { writeAll } from "../../../core/backup/write_all.ts";
import { decode, encode, NO_BYTES } from "../../../core/lib/bytes.ts";
import { sleep } from "../../../core/system/clock.ts";

const PARTS = 64;
/** A file is rewritten when it has doubled, but not below this size. */
const REWRITE_BYTES_MIN = 4 * 1024 * 1024;

type Line = readonly ["add" | "remove" | "stale", ...string[]];
type Part = Readonly<Record<"stale" | "fresh", string[]>>;

export class NameFiles {
  readonly #files: readonly { readonly path: string; bytes: number; rewriteAt: number }[];
  readonly #rewriteBytesMin: number;

  constructor(folder: string, rewriteBytesMin = REWRITE_BYTES_MIN) {
    Deno.mkdirSync(folder, { recursive: true });
    this.#rewriteBytesMin = rewriteBytesMin;
    this.#files = Array.from({ length: PARTS }, (_, part) => {
      const path = `${folder}/${part}`;
      appendLocal(path, NO_BYTES);
      const bytes = sizeOfLocal(path);
      // The limits differ, so that the files aren't all rewritten at once.
      return { path, bytes, rewriteAt: rewriteBytesMin * (1 + part / PARTS) };
    });
  }

  /** The names become fresh. */
  add(names: readonly string[]): void {
    for (const [part, own] of Map.groupBy(names, partOf)) this.#append(part, ["add", ...own]);
  }
  remove(names: readonly string[]): void {
    for (const [part, own] of Map.groupBy(names, partOf)) this.#append(part, ["remove", ...own]);
  }
  /** Returns false if the set has never had a name. */
  markAllStale(): boolean {
    if (this.#files.every(({ bytes }) => bytes === 0)) return false;
    for (const part of this.#files.keys()) this.#append(part, ["stale"]);
    return true;
  }
  /** Lets other work run between the parts. */
  async *parts(): AsyncGenerator<Part> {
    for (const { path } of this.#files) {
      yield readPart(path);
      await sleep(0);
    }
  }

  #append(part: number, line: Line): void {
    const [file, text] = [this.#files[part]!, format(line)];
    appendLocal(file.path, encode(text));
    if ((file.bytes += text.length) < file.rewriteAt) return;
    const { stale, fresh } = readPart(file.path);
    const whole = format(["add", ...stale]) + format(["stale"]) + format(["add", ...fresh]);
    {
      using next = openLocal(`${file.path}.new`, "create");
      writeAll(next, encode(whole));
    }
    Deno.renameSync(`${file.path}.new`, file.path);
    file.bytes = whole.length;
    file.rewriteAt = Math.max(this.#rewriteBytesMin, 2 * whole.length);
  }
}

/** The line break comes first, so that a line that a crash has cut off doesn't spoil the next one. */
function format(line: Line): string {
  return `\n${JSON.stringify(line)}`;
}

function parse(text: string): Line | readonly [] {
  try {
    return JSON.parse(text);
  } catch {
    return [];
  }
}

function readPart(path: string): Part {
  /** The number of `stale` lines before each name. */
  const ages = new Map<string, number>();
  let age = 0;
  for (const text of decode(readLocal(path)).split("\n")) {
    const [kind, ...names] = parse(text);
    if (kind === "stale") age++;
    else if (kind === "add") names.forEach((name) => ages.set(name, age));
    else names.forEach((name) => ages.delete(name));
  }
  const part: Part = { stale: [], fresh: [] };
  for (const [name, own] of ages) part[own === age ? "fresh" : "stale"].push(name);
  return part;
}

/** FNV-1a. Stored files depend on it. */
function partOf(name: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < name.length; i++) hash = Math.imul(hash ^ name.charCodeAt(i), 0x01000193);
  return (hash >>> 8) % PARTS;
}
