/**
 * Finds the watched keys that a request has named in writes without changing them, as in ZADD of the same score. Such
 * a write may be logged, because its reply doesn't tell or because other datacenters need it, but aborts no transaction.
 */
import type { KeyName } from "../../../../core/effects/effect.ts";
import type { WatchFilter } from "../../../../core/effects/replica_datastore.ts";
import { decodeLatin1 } from "../../../../core/lib/bytes.ts";
import { Access, type Command, KeyList, type Request } from "../../../../core/pipeline/request.ts";
import type { Engine } from "../../../../core/storage/embedded/engine.ts";
import type { WriteWitness } from "../../../../core/storage/embedded/embedded_datastore.ts";
import { findWrittenKeys } from "../../commands/multi_key.ts";
import { changesSizes, isOfGroup } from "../watched_writes.ts";

const MISSING = -1;

export class UnchangedKeys implements WriteWitness {
  readonly #engine: Engine;
  readonly #keys = new KeyList();
  #filter: WatchFilter | undefined;
  /** The watched keys of the running write, and their sizes before it. */
  readonly #args: number[] = [];
  readonly #sizes: number[] = [];
  #changeCount = 0;
  #named: KeyName[] = [];
  /** Without their databases, because COPY and MOVE write to another one. */
  readonly #changed = new Set<string>();
  #isUnknown = false;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** Begins a request. `follows`: its effects are added to those of an earlier run, which weren't seen. */
  begin(filter: WatchFilter, follows: boolean): this {
    this.#filter = filter;
    this.#isUnknown = follows;
    if (this.#named.length > 0) this.#named = [];
    if (this.#changed.size > 0) this.#changed.clear();
    return this;
  }
  /** The result for the request; undefined if there are no such keys. */
  get keys(): readonly KeyName[] | undefined {
    if (this.#isUnknown || this.#named.length === 0) return undefined;
    return this.#named.filter(({ key }) => !this.#changed.has(key));
  }

  onRemoved(key: Uint8Array): void {
    if (this.#filter!.mayHave(key, 0, key.length)) this.#changed.add(decodeLatin1(key));
  }
  willWrite(request: Request): void {
    if (!isWrite(request.command)) return;
    const keys = this.#keys;
    keys.clear();
    findWrittenKeys(request, keys);
    this.#isUnknown ||= !keys.complete;
    if (this.#args.length > 0) this.#args.length = this.#sizes.length = 0;
    for (let i = 0; i < keys.count; i++) {
      const arg = keys.args[i]!;
      if (!this.#filter!.mayHave(request.bytes, request.argStart(arg), request.argEnd(arg))) continue;
      this.#args.push(arg);
      this.#sizes.push(this.#sizeOf(request, arg));
    }
    this.#changeCount = this.#engine.changeCount;
  }
  wrote(request: Request, isTouched: boolean | undefined): void {
    const { command, database } = request;
    if (!isWrite(command)) return;
    for (let i = 0; i < this.#args.length; i++) {
      const arg = this.#args[i]!;
      const key = decodeLatin1(request.arg(arg));
      const isUnchanged = !(isTouched ?? this.#engine.changeCount !== this.#changeCount) ||
        ((changesSizes(command) || isOfGroup(command)) && this.#sizeOf(request, arg) === this.#sizes[i]);
      if (isUnchanged) this.#named.push({ database, key });
      else this.#changed.add(key);
    }
  }
  #sizeOf(request: Request, arg: number): number {
    const { keyspace } = this.#engine.dataset(request.database);
    return this.#engine.expiry.ignoreDuring(() => keyspace.peek(request.arg(arg)) === 0 ? MISSING : keyspace.count);
  }
}

/** The commands of a script are seen one by one. */
function isWrite({ access, scripts }: Command): boolean {
  return access === Access.Write && scripts !== "run";
}
