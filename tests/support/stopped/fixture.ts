/**
 * The fixtures of stopped clusters. `tests/fixtures/clusters/0.4-standard.tar.br` has a folder with all files of each
 * machine, as release 0.4 left them after the steps of the layout `standard`.
 */
import { brotliCompressSync, brotliDecompressSync, constants } from "node:zlib";
import { formatVersion, type Version } from "../../../core/contracts/cluster_version.ts";
import { shell } from "../cluster/machine.ts";

const FOLDER = new URL("../../fixtures/clusters/", import.meta.url).pathname;

export interface Fixture {
  readonly release: Version;
  readonly layout: string;
}

export function pathOf({ release, layout }: Fixture): string {
  return `${FOLDER}${formatVersion(release)}-${layout}.tar.br`;
}

/** The version of a text such as `0.4`. */
export function parseRelease(text: string): Version {
  const [, major, minor] = /^(\d+)\.(\d+)$/.exec(text) ?? [];
  if (major === undefined) throw new Error(`expected a release such as 0.7, got "${text}"`);
  return 100 * Number(major) + Number(minor);
}

/** The fixture of a name such as `0.4-standard`. */
export function parseFixture(name: string): Fixture {
  const [release, layout] = name.split("-");
  return { release: parseRelease(release!), layout: layout! };
}

export function listFixtures(): Fixture[] {
  return [...Deno.readDirSync(FOLDER)].map(({ name }) => name.replace(/\.tar\.br$/, "")).sort().map(parseFixture);
}

/** Stores the machines' folders. Brotli's window is large enough to find what the replicas have in common. */
export async function pack(fixture: Fixture, folder: string): Promise<void> {
  // A reserve only holds disk space, with megabytes of random bytes.
  await shell(`cd '${folder}' && find . -name '*-reserve' -exec cp /dev/null {} ';' && tar cf files.tar node*`);
  const params = {
    [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS,
    [constants.BROTLI_PARAM_QUALITY]: 9,
  };
  Deno.writeFileSync(pathOf(fixture), brotliCompressSync(Deno.readFileSync(`${folder}/files.tar`), { params }));
}

export async function unpack(fixture: Fixture, folder: string): Promise<void> {
  Deno.writeFileSync(`${folder}/files.tar`, brotliDecompressSync(Deno.readFileSync(pathOf(fixture))));
  await shell(`cd '${folder}' && tar xof files.tar && rm files.tar`);
}
