import { assertEquals } from "@std/assert";
import { applyMutation, findMutations } from "../../mutation/mutations.ts";

const source = `import { a } from "./a.ts";

export interface Sink {
  take(value: number): void;
}

export class Counter {
  #count = 0;

  /** Adds 1 if a < b. */
  add(a: number, b: number): Map<string, number> {
    assert(
      a >= 0,
    );
    const sum = a + b;
    // The next line is a statement of its own.
    if (a < b && b !== 0) this.#count++;
    if (sum) log("a > b");
    else this.#count = 0;
    this.#send(
      sum,
    );
    return new Map();
  }
}

function reset(sink: Sink): void {
  sink.take(0);
}
`;

Deno.test("findMutations() flips each comparison, and drops only whole statements that the file compiles without", () => {
  assertEquals(findMutations(source).map(({ line, after }) => [line, after.trim()]), [
    [17, "if (a >= b && b !== 0) this.#count++;"],
    [17, "if (a < b && b === 0) this.#count++;"],
    [17, ""],
    [19, ""],
    [28, ""],
  ]);
});

Deno.test("applyMutation() replaces one line", () => {
  assertEquals(applyMutation("a;\nb;\nc;\n", { line: 2, before: "b;", after: "" }), "a;\n\nc;\n");
});
