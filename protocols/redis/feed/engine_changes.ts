/** Gives feeds snapshots of the embedded engine, and the effects of its writes if they can't read replication logs. */
import { ByteWriter } from "../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { KeyList, type Request } from "../../../core/pipeline/request.ts";
import type { WriteRecorder } from "../../../core/storage/embedded/embedded_datastore.ts";
import type { Engine } from "../../../core/storage/embedded/engine.ts";
import type { CommandTable, RedisCommand } from "../commands/command_table.ts";
import { findWrittenKeys } from "../commands/multi_key.ts";
import { commandsOf } from "../commands/parsed_commands.ts";
import { RedisEffects } from "../effects/effects.ts";
import { needsOnlyProducers, writeStreamChange } from "../effects/later_streams.ts";
import { Needs } from "../effects/needs.ts";
import type { RedisExecutor } from "../engine/executor.ts";
import { resolvedRequest } from "../wire/build_request.ts";
import { CommandWriter } from "../wire/command_writer.ts";
import { integerOf, ReplyCursor } from "../wire/reply_cursor.ts";
import type { ChangeQueue } from "./change_queue.ts";
import type { Tap } from "./exact_snapshot.ts";
import { EngineSnapshot } from "./snapshots/engine_snapshot.ts";

/** The engine reports all of these in the same way. */
const CHANGED_ALL = "many keys have changed at once: by a move between nodes, a resync, a flush or SWAPDB";

export class EngineChanges implements WriteRecorder {
  readonly #engine: Engine;
  readonly #executor: RedisExecutor;
  readonly #table: CommandTable;
  /** Separate from the replication logs' instance, whose requests are in use while a command runs. */
  readonly #effects: RedisEffects;
  readonly #queues = new Set<ChangeQueue>();
  #isCommitDue = false;

  constructor(engine: Engine, executor: RedisExecutor, table: CommandTable) {
    this.#engine = engine;
    this.#executor = executor;
    this.#table = table;
    this.#effects = new RedisEffects(table);
  }

  tap(queue?: ChangeQueue): Tap {
    const [engine, executor] = [this.#engine, this.#executor];
    const snapshot = new EngineSnapshot(engine, executor, { isFollowed: true });
    const libraries = [...engine.libraries.codes()];
    if (queue === undefined) return { snapshot, libraries, close: () => snapshot.close() };
    this.#queues.add(queue);
    executor.feeds = this;
    engine.expiry.onDropped = this.#onDropped;
    const close = () => {
      snapshot.close();
      this.#queues.delete(queue);
      if (this.#queues.size === 0) executor.feeds = engine.expiry.onDropped = undefined;
    };
    return { snapshot, libraries, close };
  }

  prepare(request: Request): Request {
    return this.#effects.withAbsoluteTimes(
      request,
      Math.floor(this.#engine.expiry.wall() || this.#engine.clock.wall()),
    );
  }
  ran(write: Request, reply: Reply, query: (request: Request, out: ByteWriter) => void): void {
    const effects = this.#effects;
    const { name, ignoresDatabase } = write.command as RedisCommand;
    if (reply.kind === ReplyKind.Error) return;
    if (ignoresDatabase) return name.startsWith("function|") ? this.#add(0, write) : undefined;
    if (name === "sort") return this.#addValues(write, query);
    // A feed leaves out the producers of streams.
    if (needsOnlyProducers(write)) return name === "xadd" ? this.#addEntry(write, reply, query) : undefined;
    const state = effects.needsOf(write) === Needs.State ? new ByteWriter() : undefined;
    if (state !== undefined) query(effects.queryFor(write), state);
    const effect = effects.effectOf(write, Math.floor(this.#engine.expiry.wall()), reply, state && Reply.of(state));
    for (const command of effect === undefined ? [] : commandsOf(effect, this.#table)) {
      if (command.command.name !== "select") this.#add(command.database, command);
    }
  }
  changedAll(): void {
    for (const queue of this.#queues) queue.fail(CHANGED_ALL);
  }

  #addEntry(write: Request, reply: Reply, query: (request: Request, out: ByteWriter) => void): void {
    const [length, change, { database }] = [new ByteWriter(), new CommandWriter(this.#table), write];
    query(Object.assign(resolvedRequest(this.#table, ["XLEN", write.arg(1)]), { database }), length);
    writeStreamChange(write, new ReplyCursor().begin(reply), integerOf(Reply.of(length)), change.clear());
    if (change.count === 0) return;
    for (const command of commandsOf(change.finish(write), this.#table)) this.#add(database, command);
  }
  /** Sends the resulting values of a command that reads undeclared keys, which a snapshot may not contain. */
  #addValues(write: Request, query: (request: Request, out: ByteWriter) => void): void {
    const [keys, { database }] = [new KeyList(), write];
    findWrittenKeys(write, keys);
    for (let i = 0; i < keys.count; i++) {
      const [key, out] = [write.arg(keys.args[i]!), new ByteWriter()];
      query(Object.assign(resolvedRequest(this.#table, ["DUMP", key]), { database }), out);
      const dump = new ReplyCursor().begin(Reply.of(out));
      const words = dump.isNull ? ["DEL", key] : ["RESTORE", key, "0", dump.value, "REPLACE"];
      this.#add(database, resolvedRequest(this.#table, words));
    }
  }

  /** Sends explicit deletions, because a Redis replica doesn't expire keys itself. */
  readonly #onDropped = (database: number, key: Uint8Array, fields?: readonly Uint8Array[]): void => {
    if (database >= this.#engine.databases) return;
    this.#add(database, resolvedRequest(this.#table, fields ? ["HDEL", key, ...fields] : ["DEL", key]));
  };

  #add(database: number, command: Request): void {
    const { undo } = this.#engine;
    if (undo.isActive) return undo.whenKept(this.#add.bind(this, database, command.copy()));
    for (const queue of this.#queues) queue.add(database, command);
    if (this.#isCommitDue) return;
    this.#isCommitDue = true;
    // Transactions, scripts and log entries run synchronously, so a microtask can't split them.
    queueMicrotask(() => {
      this.#isCommitDue = false;
      for (const queue of this.#queues) queue.commit();
    });
  }
}
