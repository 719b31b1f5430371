/**
 * What the commands of the search module do to the cluster's definitions. A server can't return a definition in a form
 * that it accepts, so the cluster keeps the commands:
 *
 *     index         JSON: its FT.CREATE, then each FT.ALTER and FT.SYNUPDATE
 *     alias         the name of its index
 *     dictionary    JSON: its words
 */
import type { DefinitionHost } from "../../../core/contracts/cluster_state.ts";

export type Words = readonly string[];
export type Store = Pick<DefinitionHost, "valuesOf" | "put">;
export const [INDEX, ALIAS, DICTIONARY] = ["index", "alias", "dictionary"];

type Recorder = (store: Store, words: Words) => void;

const create: Recorder = (store, words) => store.put(INDEX, words[1]!, JSON.stringify([words]));
const extend: Recorder = (store, words) => {
  const name = indexOf(store, words[1]!);
  store.put(INDEX, name, JSON.stringify([...commandsOf(store, name), words.with(1, name)]));
};
const drop: Recorder = (store, words) => {
  const name = indexOf(store, words[1]!);
  store.put(INDEX, name, null);
  for (const [alias, index] of store.valuesOf(ALIAS)) if (index === name) store.put(ALIAS, alias, null);
};
const addAlias: Recorder = (store, words) => store.put(ALIAS, words[1]!, indexOf(store, words[2]!));
const removeAlias: Recorder = (store, words) => store.put(ALIAS, words[1]!, null);
const changeWords = (isAdded: boolean): Recorder => (store, [, name, ...changed]) => {
  const before = new Set<string>(JSON.parse(store.valuesOf(DICTIONARY).get(name!) ?? "[]"));
  const after = isAdded ? before.union(new Set(changed)) : before.difference(new Set(changed));
  store.put(DICTIONARY, name!, JSON.stringify([...after].sort()));
};
/** A flush of the first database removes everything of the module. */
const flush: Recorder = (store) => {
  for (const kind of [INDEX, ALIAS, DICTIONARY]) {
    for (const [name, value] of store.valuesOf(kind)) if (value !== null) store.put(kind, name, null);
  }
};

/** By the name of a command that has succeeded. */
export const recorders: ReadonlyMap<string, Recorder> = new Map([
  ["ft.create", create],
  ["ft._createifnx", (store, words) => void (commandsOf(store, words[1]!).length === 0 && create(store, words))],
  ["ft.alter", extend],
  ["ft._alterifnx", extend],
  ["ft.synupdate", extend],
  ["ft.dropindex", drop],
  ["ft._dropindexifx", drop],
  ["ft.drop", drop],
  ["ft._dropifx", drop],
  ["ft.aliasadd", addAlias],
  ["ft._aliasaddifnx", addAlias],
  ["ft.aliasupdate", addAlias],
  ["ft.aliasdel", removeAlias],
  ["ft._aliasdelifx", removeAlias],
  ["ft.dictadd", changeWords(true)],
  ["ft.dictdel", changeWords(false)],
  ["flushall", flush],
  ["flushdb", flush],
]);

/** The name of the index that a client means by a name or an alias. */
export function indexOf(store: Pick<Store, "valuesOf">, name: string): string {
  return store.valuesOf(ALIAS).get(name) ?? name;
}
export function commandsOf(store: Pick<Store, "valuesOf">, index: string): readonly Words[] {
  return JSON.parse(store.valuesOf(INDEX).get(index) ?? "[]");
}
/** The commands that give a server with the documents all of these definitions. */
export function creationsOf(store: Pick<Store, "valuesOf">): string[][] {
  const defined = (kind: string) => [...store.valuesOf(kind)].filter(([, value]) => value !== null).sort();
  const indexes = defined(INDEX).map(([name]) => commandsOf(store, name)).filter(([first]) => isCreation(first));
  return [
    ...indexes.flat().map((words) => [...withInitialScan(words)]),
    ...defined(ALIAS).map(([name, index]) => ["FT.ALIASUPDATE", name, index!]),
    ...defined(DICTIONARY).map(([name, words]) => ["FT.DICTADD", name, ...JSON.parse(words!)])
      .filter(({ length }) => length > 2),
  ];
}
export function isCreation(words: Words | undefined): boolean {
  return /^ft\._?create/i.test(words?.[0] ?? "");
}
export function deletesDocuments([name, , option = ""]: Words): boolean {
  return /^ft\._?drop(ifx)?$/i.test(name!)
    ? !/^keepdocs$/i.test(option)
    : /^ft\._?drop/i.test(name!) && /^dd$/i.test(option);
}

/** The words of FT.CREATE between its name and its schema. */
function optionsOf(creation: Words): Words {
  const schema = creation.findIndex((word, i) => i > 1 && /^schema$/i.test(word));
  return creation.slice(2, schema < 0 ? undefined : schema);
}
/** An index that expires does so at each server separately, so it isn't a definition. */
export function isTemporary(words: Words): boolean {
  return isCreation(words) && optionsOf(words).some((word) => /^temporary$/i.test(word));
}
/** Returns the command for a server that already has the documents of the index. */
export function withInitialScan(words: Words): Words {
  const index = isCreation(words) ? optionsOf(words).findIndex((word) => /^skipinitialscan$/i.test(word)) : -1;
  return index >= 0
    ? words.toSpliced(2 + index, 1)
    : words.filter((word, i) => i !== 2 || !/^skipinitialscan$/i.test(word));
}
/** The prefixes of the keys that an FT.CREATE indexes. */
export function prefixesOf(creation: Words): Words {
  const options = optionsOf(creation);
  const index = options.findIndex((word) => /^prefix$/i.test(word));
  return index < 0 ? [""] : options.slice(index + 2, index + 2 + Number(options[index + 1]));
}
