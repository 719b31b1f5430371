/** Finds the automatic group of a key in a trie, so the cost doesn't depend on the number of groups. */
import type { AutomaticGroup, AutomaticGroups } from "../contracts/automatic_groups.ts";
import { decodeLatin1, encodeLatin1 } from "../lib/bytes.ts";
import type { KeyHash } from "./hash/mod.ts";

class TrieNode {
  /** The groups that have the path to this node as a name, and as a prefix. */
  ofName: AutomaticGroup | undefined = undefined;
  ofPrefix: AutomaticGroup | undefined = undefined;
  /** Most nodes have one child, which needs no table. */
  byte = -1;
  child: TrieNode | undefined = undefined;
  otherChildren: Map<number, TrieNode> | undefined = undefined;

  next(byte: number): TrieNode | undefined {
    return byte === this.byte ? this.child : this.otherChildren?.get(byte);
  }
  add(byte: number): TrieNode {
    const node = new TrieNode();
    if (this.child === undefined) [this.byte, this.child] = [byte, node];
    else (this.otherChildren ??= new Map()).set(byte, node);
    return node;
  }
}

/** The methods take the hashed part of a key as `bytes[start, end)`. */
export class GroupIndex {
  readonly #root = new TrieNode();
  /** The groups of whole databases, by number. Undefined if there are none. */
  readonly #databases: Map<number, AutomaticGroup> | undefined;
  readonly #hash: KeyHash;
  /** The offset after the name or prefix that `find` has matched last. */
  #matchEnd = 0;

  constructor(groups: AutomaticGroups, hash: KeyHash) {
    this.#hash = hash;
    for (const group of groups) {
      if (group.database !== undefined) (this.#databases ??= new Map()).set(group.database, group);
      for (const name of group.names) this.#insert(name).ofName = group;
      for (const prefix of group.prefixes) this.#insert(prefix).ofPrefix = group;
    }
  }
  #insert(text: string): TrieNode {
    let node = this.#root;
    for (let i = 0; i < text.length; i++) node = node.next(text.charCodeAt(i)) ?? node.add(text.charCodeAt(i));
    return node;
  }

  ofDatabase(database: number): AutomaticGroup | undefined {
    return this.#databases?.get(database);
  }
  find(bytes: Uint8Array, start: number, end: number, database: number): AutomaticGroup | undefined {
    let found = this.ofDatabase(database);
    if (found !== undefined) return found;
    let node: TrieNode | undefined = this.#root;
    for (let offset = start; offset < end;) {
      node = node.next(bytes[offset++]!);
      if (node === undefined) break;
      const group = offset === end ? node.ofName ?? node.ofPrefix : node.ofPrefix;
      if (group === undefined) continue;
      found = group;
      this.#matchEnd = offset;
    }
    return found;
  }
  tokenOf(bytes: Uint8Array, start: number, end: number, database: number): number {
    const place = this.find(bytes, start, end, database)?.place;
    if (place === undefined) return this.#hash(bytes, start, end);
    if (typeof place === "number") return place;
    const separator = place.charCodeAt(0);
    let idEnd = this.#matchEnd;
    while (idEnd < end && bytes[idEnd] !== separator) idEnd++;
    return this.#hash(bytes, this.#matchEnd, idEnd);
  }

  /** The names and prefixes that the group of `part` places with it, unless a longer match takes them. */
  matesOf(part: Uint8Array, database: number): Pick<AutomaticGroup, "names" | "prefixes"> | undefined {
    const group = this.find(part, 0, part.length, database);
    if (typeof group?.place !== "string") return group;
    const [id] = decodeLatin1(part, this.#matchEnd).split(group.place);
    const names = group.prefixes.map((prefix) => prefix + id);
    return { names, prefixes: names.map((name) => name + group.place) };
  }
  /** All parts that begin with `stem` have its token, except those that begin with one of the results. */
  exceptionsOf(stem: string, database: number): string[] {
    if (this.ofDatabase(database) !== undefined) return [];
    const own = this.find(encodeLatin1(stem), 0, stem.length, database);
    if (own === undefined || own.names.includes(stem)) return [stem];
    const { place } = own;
    if (typeof place === "string" && !stem.includes(place, this.#matchEnd)) return [stem];
    let node: TrieNode | undefined = this.#root;
    for (let i = 0; i < stem.length; i++) node = node?.next(stem.charCodeAt(i));
    const isOther = (group?: AutomaticGroup) => group !== undefined && (group !== own || typeof place === "string");
    const below = ({ byte, child, otherChildren = new Map() }: TrieNode, path: string): string[] =>
      child === undefined ? [] : [[byte, child] as const, ...otherChildren].flatMap(([byte, next]) => {
        const longer = path + String.fromCharCode(byte);
        return isOther(next.ofName) || isOther(next.ofPrefix) ? [longer] : below(next, longer);
      });
    return node === undefined ? [] : below(node, stem);
  }
}
