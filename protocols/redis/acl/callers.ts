/** Writes a user into a request, and reads it back (caller_codec.ts). */
import { ByteWriter, decodeLatin1, encodeLatin1, equalBytes } from "../../../core/lib/bytes.ts";
import { Request } from "../../../core/pipeline/request.ts";
import { CommandError } from "../../../core/storage/embedded/command_error.ts";
import { messageOf } from "../../../core/system/logger.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { writeLine } from "../wire/build_request.ts";
import { endOfName, hasCaller } from "../wire/caller_codec.ts";
import { ARRAY, BULK } from "../wire/type_bytes.ts";
import { KeyAccesses } from "./key_accesses.ts";
import { Selector } from "./selector.ts";
import { User, type UserContext } from "./user.ts";

const CALLERS_MAX = 1024;
/** This many callers are recognized without decoding them. */
const RECENT_MAX = 8;

interface Known {
  readonly bytes: Uint8Array;
  readonly user: User;
}

export class Callers {
  readonly #context: UserContext;
  /** The encoded users by `User.selectors`, which each change replaces. */
  readonly #encoded = new WeakMap<readonly Selector[], Uint8Array>();
  readonly #known = new Map<string, Known>();
  readonly #recent: Known[] = [];
  readonly #request: Request;
  readonly #out = new ByteWriter(256);

  constructor(table: CommandTable) {
    this.#context = { table, keys: new KeyAccesses(), allowsChannels: false };
    this.#request = new Request(table.unknown);
  }

  /** Returns the request with the user as its caller, valid until the next call. */
  attach(request: Request, user: User): Request {
    const { command, argCount, offsets } = request;
    const caller = this.#encoded.get(user.selectors) ?? this.#encode(user);
    const out = this.#out;
    const target = this.#request;
    out.reset();
    writeLine(ARRAY, argCount, out);
    writeLine(BULK, command.name.length + caller.length, out);
    const start = out.length;
    out.ascii(command.name);
    out.copy(caller);
    target.setArg(0, start, out.length);
    const shift = out.length - offsets[1]!;
    out.copy(request.bytes, request.argEnd(0), request.end);
    for (let arg = 1; arg < argCount; arg++) {
      target.setArg(arg, offsets[2 * arg]! + shift, offsets[2 * arg + 1]! + shift);
    }
    target.command = command;
    target.bytes = out.bytes;
    target.end = out.length;
    target.argCount = argCount;
    target.keyArg = request.keyArg;
    target.quiet = request.quiet;
    target.copyOrigin(request);
    return target;
  }
  #encode({ name, selectors }: User): Uint8Array {
    const bytes = encodeLatin1(JSON.stringify([name, ...selectors.map(({ rules }) => rules)]));
    this.#encoded.set(selectors, bytes);
    return bytes;
  }

  /** The caller of a script; undefined if it is unrestricted. Throws a CommandError if its rules are invalid. */
  of(request: Request): User | undefined {
    if (!hasCaller(request)) return undefined;
    const start = endOfName(request);
    const end = request.argEnd(0);
    for (const { bytes, user } of this.#recent) if (equalBytes(request.bytes, start, end, bytes)) return user;
    const text = decodeLatin1(request.bytes, start, end);
    let known = this.#known.get(text);
    if (known === undefined) {
      if (this.#known.size === CALLERS_MAX) this.#known.clear();
      this.#known.set(text, known = { bytes: request.bytes.slice(start, end), user: this.#decode(text) });
    }
    if (this.#recent.unshift(known) > RECENT_MAX) this.#recent.pop();
    return known.user;
  }
  #decode(text: string): User {
    try {
      const [name, ...selectors] = JSON.parse(text) as [string, ...string[][]];
      const user = new User(String(name), this.#context);
      user.selectors = selectors.map((rules) => {
        const selector = new Selector(this.#context.table, false);
        for (const rule of rules) {
          if (selector.apply(rule, true) !== undefined) throw new Error(`invalid rule '${rule}'`);
        }
        return selector;
      });
      return user;
    } catch (error) {
      throw new CommandError(`ERR failed to read the permissions of the script's user: ${messageOf(error)}`);
    }
  }
}
