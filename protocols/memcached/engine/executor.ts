import type { ByteWriter } from "../../../core/lib/bytes.ts";
import type { ItemWriter } from "../../../core/pipeline/reply_writer.ts";
import { Access, type Command, type Request } from "../../../core/pipeline/request.ts";
import type { Executor } from "../../../core/storage/embedded/embedded_datastore.ts";
import type { Engine } from "../../../core/storage/embedded/engine.ts";
import { ExpiryMode } from "../../../core/storage/embedded/expiry.ts";
import { ReplyTooLarge, ReplyWriter } from "../../../core/storage/embedded/reply_batch.ts";
import { datastoreStats, inspectCommand, itemCommand, itemsCommand, keysCommand } from "../commands.ts";
import { inspect } from "../inspection.ts";
import { listKeys, readItem } from "../listing.ts";
import { ItemCall, type ItemHandler } from "./call.ts";
import { classicCommands } from "./classic_commands.ts";
import { createCounts, statLinesOf } from "./counts.ts";
import { metaCommands } from "./meta_commands.ts";

/** A writer that is pointed at another buffer for each request. */
export interface ReusableItemWriter extends ItemWriter {
  out: ByteWriter;
}

const handlers: Readonly<Record<string, ItemHandler>> = { ...classicCommands, ...metaCommands };

export interface MemcachedExecutorOptions {
  /** The protocol's command table. */
  readonly commands: readonly Command[];
  /** Encodes replies in the protocol's wire format. */
  readonly writer: ReusableItemWriter;
  /** Maximum size of an item, counted as by `memcached -I`. */
  readonly itemBytesMax: number;
}

/** What memcached adds to the key and the value of an item. */
const ITEM_OVERHEAD_BYTES = 59;

/** Runs Memcached requests: calls the handler of the command. */
export class MemcachedExecutor implements Executor {
  readonly #engine: Engine;
  readonly #writer: ReusableItemWriter;
  /** The handlers by command id; undefined if the engine doesn't support the command. */
  readonly #handlers: readonly (ItemHandler | undefined)[];
  readonly #call: ItemCall;
  /** For effects. The primary has counted them, and its limit has decided. */
  readonly #replayCall: ItemCall;

  constructor(engine: Engine, { commands, writer, itemBytesMax }: MemcachedExecutorOptions) {
    this.#engine = engine;
    this.#writer = writer;
    this.#handlers = commands.map(({ name }) => Object.hasOwn(handlers, name) ? handlers[name] : undefined);
    this.#call = new ItemCall(engine.items, writer);
    this.#call.itemBytesMax = itemBytesMax - ITEM_OVERHEAD_BYTES;
    this.#replayCall = new ItemCall(engine.items, writer);
  }

  execute(request: Request, _replyFormat: number, out: ByteWriter): void {
    this.#writer.out = out;
    const handler = this.#handlers[request.command.id];
    if (handler === undefined) {
      if (request.command === inspectCommand) return inspect(request, this.#engine, out);
      if (request.command === datastoreStats) return this.#writeStats(request);
      if (request.command === keysCommand || request.command === itemsCommand) {
        return listKeys(request, this.#engine, out);
      }
      if (request.command === itemCommand) return readItem(request, this.#engine, out);
      return this.#writer.line(`SERVER_ERROR the embedded engine does not support ${request.command.name}`);
    }
    const { eviction, expiry, items, usage } = this.#engine;
    items.flushIfDue();
    eviction.makeRoom();
    if (eviction.isFull && this.refuse(request)) return this.#writer.line(this.refusalText(undefined));
    const call = expiry.mode === ExpiryMode.Ignore ? this.#replayCall : this.#call;
    call.request = request;
    call.now = this.#engine.clock.wall();
    usage.setTime(call.now);
    usage.isReading = request.command.access === Access.Read;
    const start = out.length;
    const limited = call.limited = out instanceof ReplyWriter ? out : undefined;
    limited?.beginCommand(usage.isReading);
    try {
      expiry.runCommand(handler, call);
    } catch (error) {
      if (!(error instanceof ReplyTooLarge)) throw error;
      out.length = start;
      this.#writer.line(`SERVER_ERROR Storage: ${error.message}`);
    }
    limited?.endCommand();
    usage.isReading = false;
  }

  #writeStats(request: Request): void {
    if (request.argCount > 1) {
      this.#call.counts = createCounts();
      return this.#writer.line("RESET");
    }
    for (const line of statLinesOf(this.#engine, this.#call.counts)) this.#writer.line(line);
  }

  refusalText(problem: string | undefined): string {
    return problem === undefined ? "SERVER_ERROR out of memory storing object" : `SERVER_ERROR ${problem}`;
  }

  /**
   * Returns true if the request must be refused while storage is full. A refused `set` or `ms` removes the old value,
   * as in memcached, so that a cache doesn't return stale data.
   */
  refuse(request: Request): boolean {
    const { name, denyOom } = request.command;
    const { items } = this.#engine;
    if ((name === "set" || name === "ms") && items.load(request.arg(1)) !== 0) items.remove(items.id);
    return denyOom === true;
  }
}
