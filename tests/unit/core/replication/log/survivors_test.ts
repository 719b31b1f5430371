import { assertEquals } from "@std/assert";
import { noteOf, Test } from "../../../../../core/effects/conditions.ts";
import { asExpired, type Effect, EffectKind } from "../../../../../core/effects/effect.ts";
import { entry } from "../../../../../core/effects/entry_codec.ts";
import { messageEffect, PseudoKey, sharedMessage } from "../../../../../core/effects/message_effect.ts";
import type { PartChange } from "../../../../../core/effects/parts.ts";
import { wallTimeOf } from "../../../../../core/replication/log/hybrid_clock.ts";
import { ByteWriter, encode } from "../../../../../core/lib/bytes.ts";
import { Fate, Survivors } from "../../../../../core/replication/log/survivors.ts";
import { effect, entryAt, increment, overwrite } from "../../../../support/log_entries.ts";

const keyless = (kind: EffectKind, ...elements: string[]): Effect => ({ ...effect(kind, "", ...elements), keys: [] });
const [a, b, flush] = [overwrite("a"), overwrite("b"), keyless(EffectKind.Overwrite)];
/** Reads the key "a". */
const derived = { ...b, readsOtherKeys: true };
const ifAbsent = noteOf(a, { test: Test.Absent }, 1);
const text = encode("text");
const assign = (...fields: string[]) => effect(EffectKind.Other, "a", "assign", ...fields);
const [f, fg] = [assign("f"), assign("f", "g")];
const expire = (ms: number) => effect(EffectKind.Expiry, "a", String(wallTimeOf(1) + ms));
const removal = effect(EffectKind.Other, "a", "remove", "g");
function changeOf({ elements: [verb, ...parts] }: Effect): PartChange | undefined {
  return verb === "assign" || verb === "remove" ? { type: "hash", verb, parts } : undefined;
}
const snapshot = (key: string, element = "1:1") => effect(EffectKind.Exact, key, element);
const adopted = (key: string) => effect(EffectKind.Exact, key);
const script = effect(EffectKind.Other, PseudoKey.Script);

/** The effects of each entry, oldest first, and its fate: replaced, at home or otherwise repairable, or needed. */
const table: readonly [string, Effect[][], string][] = [
  ["an overwrite replaces earlier changes", [[increment("a")], [a], [b], [a], [increment("a")]], "RRNNN"],
  ["an entry stays until all of it is replaced", [[a, b], [a]], "NN"],
  ["two entries can do that", [[a, b], [a], [b]], "RNN"],
  ["a condition may fail", [[a], [ifAbsent, a]], "NN"],
  ["and needs the earlier value", [[a], [ifAbsent, a, b], [a]], "NNN"],
  ["an expiration may not happen elsewhere", [[a], [asExpired(a)]], "NN"],
  ["a derived key needs its source", [[a], [a], [derived], [a]], "RNNN"],
  ["unless it is replaced too", [[a], [derived], [a], [b]], "RRNN"],
  ["a flush replaces keys and flushes", [[flush], [increment("a")], [flush]], "RRN"],
  ["but only in its database", [[a], [{ ...a, database: 1 }], [keyless(EffectKind.Overwrite, "1")]], "NRN"],
  ["and no script", [[script], [flush], [overwrite(PseudoKey.Script)]], "NNN"],
  ["a swap moves earlier values away", [[a], [keyless(EffectKind.Other, "0 1")], [a], [flush]], "NNRN"],
  ["an assignment replaces one to its fields", [[fg], [f], [fg], [f]], "NRNN"],
  ["but not the one that creates a field", [[f], [fg], [fg], [fg]], "NNRN"],
  ["or creates it again", [[f], [removal], [f], [f], [f]], "NNNRN"],
  ["or may do so, if a condition fails", [[ifAbsent, f], [f], [f], [f]], "NNRN"],
  ["it does so across an increment", [[f], [f], [increment("a")], [f]], "NRNN"],
  ["or a snapshot", [[f], [f], [snapshot("a")], [f]], "NRNN"],
  ["but not across a removal, which might then empty the key", [[f], [f], [removal], [f]], "NNNN"],
  ["nor one that an expiry time needs", [[f], [f], [f], [expire(900)], [f]], "NRNNN"],
  ["or a derived key", [[f], [f], [derived], [f]], "NNNN"],
  ["nor if it has a condition", [[f], [f], [ifAbsent, f]], "NNN"],
  ["a session keeps its first and last request", Array(4).fill([f, expire(900)]), "NRRN"],
  ["an expiry time stays unless it is renewed early", [[expire(-2)], [expire(900)], [expire(900)]], "NRN"],
  ["a snapshot replaces only snapshots", [[snapshot("a")], [increment("a")], [snapshot("a")]], "RNN"],
  ["that it includes", [[snapshot("a")], [snapshot("a")], [snapshot("a", "1:1")]], "RNN"],
  ["of its own key", [[snapshot("b")], [snapshot("a")]], "NN"],
  ["and a request is none", [[snapshot("a", "?")], [snapshot("a")], [snapshot("a", "?")]], "NNN"],
  ["an adopted value replaces only adopted ones", [[adopted("a"), f], [increment("a")], [adopted("a")]], "RNN"],
  ["of the same key", [[adopted("a"), adopted("b")], [adopted("a")]], "NN"],
  ["that no other key is derived from", [[adopted("a")], [derived], [adopted("a")]], "NNN"],
  ["a repair can restore keys with a home", [[increment("home")], [increment("home"), a]], "HN"],
  ["a message stays unless it is local", [[messageEffect(text, 0, false)], [messageEffect(text, 0, true)]], "HR"],
  ["so does a write with a keyspace event", [[a, sharedMessage(text)], [a]], "HN"],
];

function fatesOf(entries: readonly Effect[][], timestamps = entries.map((_, i) => i + 1), epoch = 1): string {
  const survivors = new Survivors({
    parts: { changesOf: (effects) => effects.map(changeOf) },
    keysOf: () => [{ database: 0, key: "a" }],
    isAtHome: ({ key }, epoch) => key === "home" && epoch === 1,
  });
  const encoded = entries.map((effects, i) => {
    const out = new ByteWriter();
    const isAdoption = effects[0]!.kind === EffectKind.Exact && effects[0]!.elements.length === 0 &&
      effects[0]!.keys[0]!.length === 1;
    const fields = { timestamp: timestamps[i]!, id: { epoch, position: i + 1 }, operations: effects };
    entry.write(entryAt(i + 1, isAdoption ? [] : effects, fields), out);
    return [out.bytes, survivors.createsParts(out.bytes, 0)] as const;
  });
  const fates = encoded.reverse().map(([bytes, createsParts]) => {
    const fate = survivors.fateOf(bytes, 0, createsParts);
    if (fate !== Fate.Replaced) survivors.keep(bytes, 0);
    return "RHN"[fate];
  });
  return fates.reverse().join("");
}

for (const [name, entries, fates] of table) {
  Deno.test(`Survivors: ${name}`, () => assertEquals(fatesOf(entries), fates));
}

Deno.test("Survivors: an overwrite that has arrived late replaces only older changes", () => {
  assertEquals(fatesOf([[a], [increment("a")], [a]], [1, 9, 5]), "RNN");
});

Deno.test("Survivors: a late write of a former home is needed", () => {
  assertEquals(fatesOf([[increment("home")]], [1], 2), "N");
});
