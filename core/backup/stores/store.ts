/** Where backups are kept: a folder, or a prefix in a bucket. Names have no slash. */
export interface Store {
  /** The location, for messages. */
  readonly name: string;
  /** The object appears whole or not at all. If it gets encrypted, `summary` stays readable without the key. */
  put(name: string, bytes: Uint8Array, summary?: Uint8Array): Promise<void>;
  /** Returns undefined if there is no such object. */
  get(name: string): Promise<Uint8Array | undefined>;
  /** Returns all names, in any order. */
  list(): Promise<string[]>;
  /** Succeeds even if there is no such object. */
  remove(name: string): Promise<void>;
}
