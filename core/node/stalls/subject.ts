/**
 * A request's *subject* says what it does and to which keys: the name of its command, its script, and its first keys.
 * The other arguments are left out, because a client that sends a request again may change them. A transaction has one
 * subject for each of its commands.
 */
import { SLOT } from "../../contracts/request_guard.ts";
import type { Protocol } from "../../frontend/protocol.ts";
import { decode, decodeLatin1, encodeLatin1 } from "../../lib/bytes.ts";
import { KeyList, Request, Routing } from "../../pipeline/request.ts";

export type Subject = readonly string[];
export type SubjectProtocol = Pick<Protocol, "commands" | "findKeys" | "transactions" | "spanning">;

const SHOWN_BYTES_MAX = 64;

export class Subjects {
  readonly #protocol: SubjectProtocol;
  readonly #keys = new KeyList();
  readonly #part: Request;
  readonly #scratch = new Uint8Array(SLOT.bytes);

  constructor(protocol: SubjectProtocol) {
    this.#protocol = protocol;
    this.#part = new Request(protocol.commands[0]!);
  }

  /** Writes the subject of a single command to `target`, which has room for it. Returns the offset after it. */
  write(request: Request, target: Uint8Array, offset: number): number {
    const { command } = request;
    offset = writeWord(command.name, target, offset);
    if (command.routing === Routing.Owner && command.scripts === undefined) {
      return writeArg(request, request.keyArg, target, offset);
    }
    const keys = this.#keys;
    keys.clear();
    this.#protocol.findKeys(request, keys);
    if (command.scripts === "run") {
      // The script's hash is the same whether or not the request has its text.
      const script = this.#protocol.spanning?.tries.scriptOf(request);
      offset = script === undefined ? writeArg(request, 1, target, offset) : writeWord(script, target, offset);
    } else if (keys.count === 0) keys.add(1);
    for (let i = 0; i < Math.min(keys.count, SLOT.wordsMax - 2); i++) {
      offset = writeArg(request, keys.args[i]!, target, offset);
    }
    return offset;
  }

  /** The subject of a request's first command that passes the test. */
  find(request: Request, test: (command: Request) => boolean): Subject | undefined {
    const command = this.#findCommand(request, test);
    return command && this.#of(command);
  }
  /** True if the request has a command with this subject. */
  has(request: Request, subject: Subject): boolean {
    const matches = (command: Request) => {
      if (command.command.scripts !== "run" && command.command.name !== subject[0]) return false;
      const own = this.#of(command);
      return own.length === subject.length && own.every((word, index) => index === 0 || word === subject[index]);
    };
    return this.#findCommand(request, matches) !== undefined;
  }

  #findCommand(request: Request, test: (command: Request) => boolean): Request | undefined {
    if (request.command.byPrimary !== "transaction") return test(request) ? request : undefined;
    const { firstCommand, readCommand } = this.#protocol.transactions!;
    for (let arg = firstCommand; arg < request.argCount;) {
      arg = readCommand(request, arg, this.#part);
      if (test(this.#part)) return this.#part;
    }
    return undefined;
  }
  #of(command: Request): Subject {
    return readWords(this.#scratch, 0, this.write(command, this.#scratch, 0));
  }
}

/** Writes a word in latin-1, and returns the offset after it. */
export function writeWord(
  word: string,
  target: Uint8Array,
  offset: number,
  bytesMax: number = SLOT.wordBytesMax,
): number {
  const length = target[offset++] = Math.min(word.length, bytesMax);
  for (let i = 0; i < length; i++) target[offset + i] = word.charCodeAt(i);
  return offset + length;
}
function writeArg(request: Request, arg: number, target: Uint8Array, offset: number): number {
  if (arg >= request.argCount) return offset;
  const { bytes } = request;
  const start = request.argStart(arg);
  const length = target[offset++] = Math.min(request.argEnd(arg) - start, SLOT.wordBytesMax);
  for (let i = 0; i < length; i++) target[offset + i] = bytes[start + i]!;
  return offset + length;
}

export function readWords(bytes: Uint8Array, start: number, end: number): string[] {
  const words: string[] = [];
  for (let offset = start; offset < end; offset += 1 + bytes[offset]!) {
    words.push(decodeLatin1(bytes.slice(offset + 1, offset + 1 + bytes[offset]!)));
  }
  return words;
}

/** `EVALSHA "4e6d…" "jobs"`, for errors and events. */
export function describeSubject([name = "", ...words]: Subject): string {
  const shown = words.slice(0, 2).map((word) => JSON.stringify(decode(encodeLatin1(word.slice(0, SHOWN_BYTES_MAX)))));
  return [name.toUpperCase(), ...shown].join(" ");
}
