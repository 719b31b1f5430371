import { assert, assertEquals } from "@std/assert";
import fc from "../../../support/properties.ts";
import { encode } from "../../../../core/lib/bytes.ts";
import { Glob } from "../../../../core/lib/glob.ts";

/** A pattern element. The reference matcher below works on elements, so it needs no parser. */
type Part =
  | { readonly kind: "star" }
  | { readonly kind: "any" }
  | { readonly kind: "letter"; readonly letter: string }
  | { readonly kind: "escaped"; readonly letter: string }
  | { readonly kind: "class"; readonly letters: string; readonly negated: boolean };

const letters = "abc";
const part: fc.Arbitrary<Part> = fc.oneof(
  fc.constant<Part>({ kind: "star" }),
  fc.constant<Part>({ kind: "any" }),
  fc.record({ kind: fc.constant("letter" as const), letter: fc.constantFrom(...letters) }),
  fc.record({ kind: fc.constant("escaped" as const), letter: fc.constantFrom(...letters, "*", "[", "?") }),
  fc.record({
    kind: fc.constant("class" as const),
    letters: fc.string({ unit: fc.constantFrom(...letters), minLength: 1, maxLength: 3 }),
    negated: fc.boolean(),
  }),
);

function format(parts: readonly Part[]): string {
  return parts.map((part) => {
    switch (part.kind) {
      case "star":
        return "*";
      case "any":
        return "?";
      case "letter":
        return part.letter;
      case "escaped":
        return `\\${part.letter}`;
      case "class":
        return `[${part.negated ? "^" : ""}${part.letters}]`;
    }
  }).join("");
}

/** The reference: tries every length for a star. */
function matches(parts: readonly Part[], text: string): boolean {
  const [first, ...rest] = parts;
  if (first === undefined) return text === "";
  if (first.kind === "star") {
    for (let length = 0; length <= text.length; length++) if (matches(rest, text.slice(length))) return true;
    return false;
  }
  if (text === "") return false;
  const letter = text[0]!;
  const fits = first.kind === "any" ||
    (first.kind === "class" ? first.letters.includes(letter) !== first.negated : first.letter === letter);
  return fits && matches(rest, text.slice(1));
}

Deno.test("Glob.matches() agrees with a matcher that tries every combination", async () => {
  const text = fc.string({ unit: fc.constantFrom(...letters, "*", "["), minLength: 1, maxLength: 8 });
  await fc.assert(fc.property(fc.array(part, { maxLength: 7 }), text, (parts, text) => {
    const glob = new Glob(encode(format(parts)));
    assertEquals(glob.matches(encode(text)), matches(parts, text), `${format(parts)} on ${text}`);
  }));
});

Deno.test("Glob.literal is true for patterns that match only themselves", async () => {
  await fc.assert(fc.property(fc.uint8Array({ maxLength: 6 }), fc.uint8Array({ maxLength: 6 }), (pattern, text) => {
    const glob = new Glob(pattern);
    if (glob.literal && glob.matches(text)) assertEquals(text, pattern);
  }));
});

Deno.test("Glob.matches() is fast for a pattern with many stars", () => {
  const hostile = encode(`${"*a".repeat(2000)}b`);
  assert(!new Glob(hostile).matches(encode("a".repeat(4000))));
});
