/** Reads configuration files. */
import { ConfError } from "./conf_error.ts";
import builtInText from "./dynomite.yml" with { type: "text" };
import { parseConf, type ParsedConf } from "./parse.ts";
import type { Conf, Values } from "./schema.ts";

/** Used without `-c`, if it exists. */
const DEFAULT_PATH = "conf/dynomite.yml";

const BUILT_IN_NAME = "conf/dynomite.yml (built in)";

/**
 * Reads the configuration file at `path`.
 *
 * @throws {ConfError} when the file can't be read, or with every problem in it.
 */
export async function loadConf(path: string, adjust?: (values: Values) => Values): Promise<ParsedConf> {
  return parseConf(await readText(path), path, adjust);
}

/** The configuration without `-c`: `conf/dynomite.yml` in the working directory, or else the built-in one. */
export async function loadDefaultConf(
  adjust?: (values: Values) => Values,
): Promise<ParsedConf & { readonly source: string }> {
  const exists = await Deno.stat(DEFAULT_PATH).then((info) => info.isFile, () => false);
  if (exists) return { ...await loadConf(DEFAULT_PATH, adjust), source: DEFAULT_PATH };
  return { ...parseConf(builtInText, BUILT_IN_NAME, adjust), source: BUILT_IN_NAME };
}

/** The built-in configuration. */
export function defaultConf(): Conf {
  return parseConf(builtInText, BUILT_IN_NAME).conf;
}

async function readText(path: string): Promise<string> {
  const fail = (text: string) => new ConfError(path, [{ line: 0, key: "", text }]);
  let bytes: Uint8Array;
  try {
    // The error of reading a directory would be `Is a directory (os error 21)`.
    if ((await Deno.stat(path)).isDirectory) throw fail("expected a file, got a directory");
    bytes = await Deno.readFile(path);
  } catch (error) {
    throw error instanceof ConfError ? error : fail(describeReadError(error));
  }
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    throw fail("expected YAML in UTF-8, got other bytes");
  }
}

/** Why a file can't be read. */
export function describeReadError(error: unknown): string {
  if (error instanceof Deno.errors.NotFound) return "file not found";
  if (error instanceof Deno.errors.PermissionDenied) return "can't read the file: permission denied";
  if (error instanceof Deno.errors.NotCapable) return "can't read the file: started without --allow-read for it";
  return `can't read the file: ${error instanceof Error ? error.message : String(error)}`;
}
