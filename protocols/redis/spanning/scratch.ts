/**
 * Runs commands and scripts on copies of their keys, in an embedded engine that is empty before and afterwards. The
 * result is their replies, and writes that do the same to the real keys. Each of those has one key.
 */
import { type Effect, EffectKind, type KeyName } from "../../../core/effects/effect.ts";
import { EffectList } from "../../../core/effects/effect_list.ts";
import { ByteWriter, encodeLatin1, equalBytes, NO_BYTES } from "../../../core/lib/bytes.ts";
import { Reply } from "../../../core/reply.ts";
import { Access, Routing } from "../../../core/request.ts";
import type { SpanContext } from "../../../core/spanning.ts";
import type { WriteRecorder } from "../../../core/storage/embedded/embedded_datastore.ts";
import { Engine, IN_MEMORY } from "../../../core/storage/embedded/engine.ts";
import type { Clock } from "../../../core/system/clock.ts";
import { transactionOf } from "../transaction.ts";
import { overwrite } from "../effects/key_commands.ts";
import type { LoggedEffects } from "../effects/logged_effects.ts";
import { Needs } from "../effects/needs.ts";
import { type RedisCommands, RedisExecutor } from "../engine/executor.ts";
import { copyOf } from "../engine/replica/key_copies.ts";
import { resolvedRequest } from "../wire/build_request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { keyArgsOf, keysOf, replyOf, textOf, type Word } from "./commands.ts";
import { messageOf } from "../../../core/system/logger.ts";

export interface FetchedKey extends KeyName {
  /** From DUMP; undefined if there is no such key. */
  readonly payload: Uint8Array | undefined;
  /** Unix time in ms; 0 for never. */
  readonly expiresAt: number;
}
export interface ScratchCommand {
  readonly database: number;
  readonly words: readonly Word[];
}
export interface ScratchWork {
  readonly keys: readonly FetchedKey[];
  /** From FUNCTION DUMP, if a command calls a function. */
  readonly libraries: Uint8Array | undefined;
  readonly commands: readonly ScratchCommand[];
  readonly replyFormat: number;
}
export interface ScratchResult {
  readonly replies: readonly Reply[];
  readonly writes: readonly Effect[];
  readonly messages: readonly (readonly Uint8Array[])[];
}

/** A protocol of its own: an engine adds its commands to the table. */
type ScratchProtocol = RedisCommands & { readonly table: CommandTable; readonly effects: LoggedEffects };

export class Scratch {
  readonly #protocol: ScratchProtocol;
  readonly #clock: Clock;
  readonly #engine: Engine;
  readonly #executor: RedisExecutor;
  /** The time of the run. */
  #now = 0;
  #libraries: Uint8Array = NO_BYTES;

  constructor(protocol: ScratchProtocol, { clock, random, databases }: SpanContext) {
    this.#clock = clock;
    this.#protocol = protocol;
    this.#engine = new Engine({
      path: IN_MEMORY,
      databases,
      random,
      clock: { now: () => clock.now(), wall: () => this.#now, after: () => () => {}, every: () => () => {} },
    });
    this.#executor = new RedisExecutor(this.#engine, protocol);
  }

  /** Returns a text if the commands can't run on copies: the reason. */
  run(work: ScratchWork): ScratchResult | string {
    const wallMs = Math.floor(this.#clock.wall());
    // Their primaries have decided that these keys exist.
    this.#now = work.keys.reduce((now, { expiresAt }) => expiresAt > 0 ? Math.min(now, expiresAt - 1) : now, wallMs);
    try {
      return this.#load(work) ?? this.#run(work);
    } finally {
      const executor = this.#executor;
      executor.recorder = executor.onScriptCommand = executor.onMessage = undefined;
      this.#engine.clear();
      this.#engine.maintain();
    }
  }
  #execute({ database, words }: ScratchCommand, replyFormat = 0): Reply {
    const request = Object.assign(resolvedRequest(this.#protocol.table, words), { database, replyFormat });
    const out = new ByteWriter();
    // Only in a transaction the recorder sees all commands, and blocking ones don't wait.
    this.#executor.execute(transactionOf(this.#protocol.table, request, [request]), replyFormat, out);
    return replyOf(out.bytes.slice("*1\r\n".length, out.length));
  }

  #load({ keys, libraries }: ScratchWork): string | undefined {
    const fails = (command: ScratchCommand) => this.#execute(command).bytes[0] !== "+".charCodeAt(0);
    if (libraries !== undefined && !equalBytes(libraries, 0, libraries.length, this.#libraries)) {
      this.#libraries = NO_BYTES;
      if (fails({ database: 0, words: ["FUNCTION", "RESTORE", libraries, "FLUSH"] })) {
        return "this node can't load the libraries of its server";
      }
      this.#libraries = libraries.slice();
    }
    const unreadable = keys.find(({ database, key, payload, expiresAt }) =>
      payload !== undefined &&
      fails({ database, words: ["RESTORE", encodeLatin1(key), String(expiresAt), payload, "ABSTTL"] })
    );
    return unreadable && `only its server knows the type of ${JSON.stringify(unreadable.key)}`;
  }

  #run({ keys, commands, replyFormat }: ScratchWork): ScratchResult | string {
    const executor = this.#executor;
    const fetched = new Set(keys.map(textOf));
    const writes: Effect[] = [];
    const messages: Uint8Array[][] = [];
    executor.recorder = this.#recorder(writes);
    executor.onMessage = (message) => void messages.push([0, 1, 2].map((arg) => message.arg(arg).slice()));
    // No script can catch an exception, or go on with a key that seems to be missing.
    executor.onScriptCommand = (command) => {
      const { name, routing } = command.command;
      if (routing === Routing.AllNodes || !keyArgsOf(command).isComplete) {
        throw new Error(`its script calls ${name.toUpperCase()}, which concerns keys that it doesn't name`);
      }
      const other = keysOf(command).find((key) => !fetched.has(textOf(key)));
      if (other !== undefined) throw new Error(`its script doesn't declare the key ${JSON.stringify(other.key)}`);
    };
    try {
      const replies = commands.map((command) => this.#execute(command, replyFormat));
      return { replies, writes: [...writes, ...this.#expiries(writes, keys)], messages };
    } catch (error) {
      return messageOf(error);
    }
  }
  /** A write that depends on other keys is replaced by the values that it leaves. */
  #recorder(writes: Effect[]): WriteRecorder {
    const { effects } = this.#protocol;
    const list = new EffectList();
    let needs: Needs = Needs.Nothing;
    return {
      prepare: (request) => {
        if (request.command.access !== Access.Write || effects.runsScript(request)) return undefined;
        const write = effects.withAbsoluteTimes(request, this.#now);
        needs = effects.needsOf(write);
        return write;
      },
      ran: (write, reply, query) => {
        const state = needs === Needs.State ? new ByteWriter() : undefined;
        if (state !== undefined) query(effects.queryFor(write), state);
        list.clear();
        effects.addEffects(write, this.#now, reply, state && Reply.of(state), list);
        const found = list.decode();
        const isDerived = found.some(({ readsOtherKeys, keys }) => readsOtherKeys || keys.length > 1);
        const valuesOf = ({ database, keys }: Effect) =>
          keys.map((key) => copyOf(this.#engine.dataset(database), encodeLatin1(key)));
        for (const effect of isDerived ? found.flatMap(valuesOf) : found) writes.push(effect);
      },
    };
  }
  /** A key can expire before the writes reach it. They mustn't leave one that stays for ever. */
  #expiries(writes: readonly Effect[], keys: readonly FetchedKey[]): Effect[] {
    const written = (isWanted: (effect: Effect) => boolean) =>
      new Set(writes.filter(isWanted).map(({ database, keys }) => textOf({ database, key: keys[0]! })));
    const changed = written(({ kind }) => kind !== EffectKind.Overwrite);
    return keys.filter((name) => name.expiresAt > 0 && changed.has(textOf(name))).flatMap((name) => {
      const { keyspace } = this.#engine.dataset(name.database);
      const expiresAt = keyspace.peek(encodeLatin1(name.key)) === 0 ? 0 : keyspace.expiresAt;
      return expiresAt === 0 ? [] : overwrite(name, "PEXPIREAT", String(expiresAt));
    });
  }
}
