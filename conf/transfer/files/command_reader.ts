/** Reads files of commands: append-only files with their manifest, and the input of `redis-cli --pipe`. */
import { openLocal } from "../../../core/backup/scratch.ts";
import { TransferError } from "../../../core/backup/errors.ts";
import { decode, encode, LF } from "../../../core/lib/bytes.ts";
import { BadResp, elementsOf, RespParser } from "../../../protocols/redis/wire/client/resp.ts";
import { InlineArguments } from "../../../protocols/redis/wire/inline.ts";
import { Input } from "../../../protocols/redis/wire/input.ts";
import { ARRAY } from "../../../protocols/redis/wire/type_bytes.ts";

/** Begins an annotation, such as `#TS:1700000000`. */
const HASH = 35;
/** Redis' limit for a value. */
const LINE_BYTES_MAX = 512 * 2 ** 20;

/** A file whose commands begin at the byte `start`. `name` is for messages. */
export interface CommandFile {
  readonly path: string;
  readonly name: string;
  readonly start: number;
}

export interface FileCommand {
  /** The command's name, in lower case. */
  readonly name: string;
  readonly args: readonly Uint8Array[];
  /** The command's byte offset in its file. */
  readonly position: number;
}

/** Splits an inline command. Returns undefined if a quote isn't closed. */
function splitLine(line: Uint8Array): Uint8Array[] | undefined {
  const words = new InlineArguments();
  if (!words.split(line, 0, line.length)) return undefined;
  return Array.from({ length: words.count }, (_, i) => words.at(i));
}

/** Describes a position as `commands.txt, line 2, byte 10`. A file that begins with RDB has no lines. */
export async function describePosition({ path, name, start }: CommandFile, position: number): Promise<string> {
  if (start > 0) return `${name}, byte ${position}`;
  using file = openLocal(path);
  let line = 1;
  for (const input = new Input(file); input.position < position && await input.fill();) {
    const bytes = input.take(position - input.position);
    for (let offset = bytes.indexOf(LF); offset >= 0; offset = bytes.indexOf(LF, offset + 1)) line++;
  }
  return `${name}, line ${line}, byte ${position}`;
}

/**
 * Yields the commands of a file, without MULTI and EXEC. If the file ends within a command or
 * a transaction, that is left out, and `onIncomplete` gets its position.
 */
export async function* readCommands(
  source: CommandFile,
  onIncomplete: (position: number) => void,
): AsyncGenerator<FileCommand[]> {
  const { path, start } = source;
  using file = openLocal(path);
  await file.seek(start, Deno.SeekMode.Start);
  const input = new Input(file, start);
  const parser = new RespParser(input);
  let position = start;
  let transaction: FileCommand[] | undefined;
  let transactionStart = 0;
  let hasEnded = false;
  const next = (): readonly Uint8Array[] | undefined => {
    if (parser.isWithinValue || input.bytes[input.start] === ARRAY) {
      const value = parser.next();
      if (value === undefined) return undefined;
      if (elementsOf(value).every((arg) => arg instanceof Uint8Array)) return elementsOf(value) as Uint8Array[];
      throw new BadResp("expected a command whose arguments are strings");
    }
    const length = input.unread.indexOf(LF) + 1 || (hasEnded ? input.unread.length : 0);
    if ((length || input.unread.length) > LINE_BYTES_MAX) {
      throw new BadResp("expected a command, got a line of over 512 MB");
    }
    if (length === 0) return undefined;
    const line = input.take(length);
    const words = line[0] === HASH ? [] : splitLine(line);
    if (words === undefined) throw new BadResp("expected a command, got a line with an open quote");
    return words;
  };
  while (!hasEnded) {
    hasEnded = !await input.fill();
    const commands: FileCommand[] = [];
    try {
      for (let args = next(); args !== undefined; position = input.position, args = next()) {
        if (args.length === 0) continue;
        const name = decode(args[0]!).toLowerCase();
        if (name === "multi") [transaction, transactionStart] = [[], position];
        else if (transaction !== undefined && (name === "exec" || name === "discard")) {
          if (name === "exec") { for (const command of transaction) commands.push(command); }
          transaction = undefined;
        } else (transaction ?? commands).push({ name, args, position });
      }
    } catch (error) {
      if (!(error instanceof BadResp)) throw error;
      throw new TransferError(`${await describePosition(source, position)}: ${error.message}`);
    }
    yield commands;
  }
  if (transaction !== undefined) onIncomplete(transactionStart);
  else if (parser.isWithinValue || input.unread.length > 0) onIncomplete(position);
}

/** The names of the files that a manifest lists: the base, then those with later commands. */
export function readManifest(path: string, text: Uint8Array): string[] {
  const lines = decode(text).split("\n").filter((line) => line.trim() !== "" && !line.startsWith("#"));
  const files = lines.map((line) => {
    const words = (splitLine(encode(line)) ?? []).map((word) => decode(word));
    const field = (name: string) => words.find((_, i) => i % 2 === 1 && words[i - 1] === name);
    const [name, type] = [field("file"), field("type")];
    if (name !== undefined && !/[/\\]/.test(name) && /^[bih]$/.test(type ?? "")) return { name, type };
    throw new TransferError(
      `${path}: expected "file NAME seq N type b|i|h", got ${JSON.stringify(line.slice(0, 100))}`,
    );
  });
  // Files of the type h are history: the base has their content.
  return ["b", "i"].flatMap((wanted) => files.filter(({ type }) => type === wanted).map(({ name }) => name));
}
