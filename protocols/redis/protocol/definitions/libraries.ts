/** Keeps a datastore's function libraries equal to the cluster's. A library's definition is its code. */
import { Buffer } from "node:buffer";
import type { DefinitionHost } from "../../../../core/contracts/cluster_state.ts";
import { labelOf } from "../../../../core/contracts/users.ts";
import { ReplyKind } from "../../../../core/pipeline/reply.ts";
import { libraryNameOf, type Scripts } from "../../effects/scripts.ts";
import { readLibraries } from "../../rdb/libraries.ts";
import { ReplyCursor } from "../../wire/reply_cursor.ts";
import type { Datastore } from "./datastore.ts";

const KIND = "library";

export class Libraries {
  /** The code that the datastore had when it was last read, by name. */
  found: ReadonlyMap<string, string> = new Map();
  readonly #host: DefinitionHost;
  readonly #datastore: Datastore;
  readonly #scripts: Scripts;
  /** `Scripts.libraryChanges` when the datastore was last read. */
  #changes = -1;

  constructor(host: DefinitionHost, datastore: Datastore, scripts: Scripts) {
    this.#host = host;
    this.#datastore = datastore;
    this.#scripts = scripts;
  }

  /** True after the node has seen a change in a log. A replica that catches up runs outdated ones. */
  get mayDiffer(): boolean {
    return this.#scripts.libraryChanges !== this.#changes;
  }

  async apply(): Promise<void> {
    if (!await this.#read()) return;
    for (const [name, code] of this.found) this.#host.adopt(KIND, name, code);
    const wanted = this.#host.valuesOf(KIND);
    const differing = () => [...wanted].filter(([name, code]) => code !== (this.found.get(name) ?? null));
    if (differing().length === 0) return;
    const remove = (name: string) => this.#datastore.run(["FUNCTION", "DELETE", name]);
    const load = (code: string) => ["FUNCTION", "LOAD", "REPLACE", code];
    const failed: [string, string][] = [];
    for (const [name, code] of differing()) {
      if (code === null) await remove(name);
      else if ((await this.#datastore.run(load(code))).kind === ReplyKind.Error) failed.push([name, code]);
    }
    // A function may have moved between libraries. And an old version must not run in place of one that fails.
    for (const [name] of failed) await remove(name);
    for (const [name, code] of failed) await this.#datastore.change(`library ${labelOf([name])}`, load(code));
    await this.#read();
  }
  /** Records what a client has changed since `apply`. */
  async record(): Promise<void> {
    const before = this.found;
    if (!await this.#read()) throw new Error("it refuses FUNCTION DUMP");
    for (const name of new Set([...before.keys(), ...this.found.keys()])) {
      if (this.found.get(name) !== before.get(name)) this.#host.put(KIND, name, this.found.get(name) ?? null);
    }
  }

  /** Returns false if the server has no functions, as before Redis 7, or denies them. */
  async #read(): Promise<boolean> {
    const mayDiffer = this.mayDiffer;
    const changes = this.#scripts.libraryChanges;
    const reply = await this.#datastore.run(["FUNCTION", "DUMP"]);
    if (reply.kind === ReplyKind.Error && /unknown|NOPERM/.test(new ReplyCursor().begin(reply).text)) {
      this.#changes = changes;
      return false;
    }
    const codes = readLibraries(this.#datastore.check(reply).value);
    const found = new Map(codes.map((code) => [libraryNameOf(code) ?? "", Buffer.from(code).toString("latin1")]));
    const isSame = found.size === this.found.size &&
      found.entries().every(([name, code]) => this.found.get(name) === code);
    if (mayDiffer || !isSame) this.#scripts.useLibraries(codes);
    this.found = found;
    this.#changes = changes;
    return true;
  }
}
