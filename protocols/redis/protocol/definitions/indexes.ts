/**
 * Keeps a server's search indexes, aliases and dictionaries equal to the cluster's (index_commands.ts). The server
 * lists only the names of its indexes, so the node notes what it has applied.
 */
import type { DefinitionHost } from "../../../../core/contracts/cluster_state.ts";
import { labelOf } from "../../../../core/contracts/users.ts";
import { ReplyKind } from "../../../../core/pipeline/reply.ts";
import type { Datastore } from "./datastore.ts";
import { ALIAS, DICTIONARY, INDEX, isCreation, withInitialScan, type Words } from "../../commands/index_commands.ts";

/** The note for a deletion that was applied. */
const DELETED = "";

export class Indexes {
  /** The names of the server's indexes when they were last read. */
  names: ReadonlySet<string> = new Set();
  readonly #host: DefinitionHost;
  readonly #datastore: Datastore;
  #hasApplied = false;

  constructor(host: DefinitionHost, datastore: Datastore) {
    this.#host = host;
    this.#datastore = datastore;
  }

  get areDefined(): boolean {
    const { valuesOf } = this.#host;
    return [INDEX, DICTIONARY].some((kind) => valuesOf(kind).values().some((value) => value !== null));
  }
  get found(): Iterable<readonly [label: string, value: string]> {
    const notes = [...this.#host.applied].filter(([label, value]) => value !== DELETED && !label.startsWith(INDEX));
    const labels = [...this.names].map((name) => `${INDEX} ${name}`);
    return [...labels.map((label) => [label, this.#host.applied.get(label) ?? ""] as const), ...notes];
  }
  /** Notes a change that a client has made at this server. */
  put(kind: string, name: string, value: string | null): void {
    this.#host.put(kind, name, value);
    this.#host.applied.set(`${kind} ${name}`, value ?? DELETED);
  }

  async apply(): Promise<void> {
    const { applied, valuesOf } = this.#host;
    await this.#read();
    const indexes = valuesOf(INDEX);
    // A resync flushes the server, which removes everything.
    const isLost = (name: string) => !this.names.has(name) && !!applied.get(`${INDEX} ${name}`);
    const wasFlushed = indexes.entries().some(([name, value]) => value !== null && isLost(name));
    let isCreated = false;
    for (const [name, value] of indexes) isCreated = await this.#applyIndex(name, value, wasFlushed) || isCreated;
    for (const [name, index] of valuesOf(ALIAS)) {
      await this.#applyOther(ALIAS, name, index, isCreated, async (label) => {
        if (index !== null) return await this.#datastore.change(label, ["FT.ALIASUPDATE", name, index]);
        return !!await this.#datastore.run(["FT.ALIASDEL", name]);
      });
    }
    for (const [name, words] of valuesOf(DICTIONARY)) {
      await this.#applyOther(DICTIONARY, name, words, wasFlushed, (label) => this.#applyWords(label, name, words));
    }
    this.#hasApplied = true;
    for (const name of this.names) {
      if (indexes.get(name) && isCreation(JSON.parse(indexes.get(name)!)[0])) continue;
      const index = labelOf([name]);
      this.#datastore.warn(`the search index ${index} can't be copied to other servers; drop it, and create it again`);
    }
  }
  /** Returns true if the index was created. */
  async #applyIndex(name: string, value: string | null, wasFlushed: boolean): Promise<boolean> {
    const { applied } = this.#host;
    const label = `${INDEX} ${name}`;
    const exists = this.names.has(name);
    if (applied.get(label) === (value ?? DELETED) && (exists || value === null)) return false;
    const wanted: readonly Words[] = JSON.parse(value ?? "[]");
    const done: Words[] = exists ? JSON.parse(applied.get(label) || "[]") : [];
    // Without its FT.CREATE, an index can only be extended.
    const canCreate = value === null || isCreation(wanted[0]);
    const isOutdated = done.length === 0 || JSON.stringify(wanted.slice(0, done.length)) !== JSON.stringify(done);
    if (!canCreate && !exists) return false;
    if (exists && canCreate && isOutdated) {
      await this.#datastore.run(["FT.DROPINDEX", name]);
      done.length = 0;
    }
    const isNew = done.length === 0;
    for (const words of wanted.slice(done.length)) {
      const isLate = wasFlushed || exists || !this.#hasApplied;
      if (!await this.#datastore.change(labelOf([label]), isLate ? withInitialScan(words) : words)) break;
      applied.set(label, JSON.stringify([...done, words]));
      done.push(words);
    }
    if (value === null) applied.set(label, DELETED);
    await this.#read();
    return isNew && done.length > 0;
  }
  async #applyOther(
    kind: string,
    name: string,
    value: string | null,
    mayBeLost: boolean,
    apply: (label: string) => Promise<boolean>,
  ): Promise<void> {
    const { applied } = this.#host;
    const label = `${kind} ${name}`;
    if (applied.get(label) === (value ?? DELETED) && !mayBeLost) return;
    applied.delete(label);
    if (await apply(labelOf([label]))) applied.set(label, value ?? DELETED);
  }
  async #applyWords(label: string, name: string, value: string | null): Promise<boolean> {
    const wanted = new Set<string>(JSON.parse(value ?? "[]"));
    const found = await this.#list(["FT.DICTDUMP", name], true);
    const [added, removed] = [wanted.difference(found), found.difference(wanted)];
    return (added.size === 0 || await this.#datastore.change(label, ["FT.DICTADD", name, ...added])) &&
      (removed.size === 0 || await this.#datastore.change(label, ["FT.DICTDEL", name, ...removed]));
  }

  async #read(): Promise<void> {
    this.names = await this.#list(["FT._LIST"]);
  }
  /** `mayBeMissing`: an error stands for an empty list. */
  async #list(words: Words, mayBeMissing = false): Promise<Set<string>> {
    const reply = await this.#datastore.run(words);
    if (mayBeMissing && reply.kind === ReplyKind.Error) return new Set();
    const cursor = this.#datastore.check(reply);
    return new Set(Array.from({ length: cursor.count }, () => cursor.next().latin1));
  }
}
