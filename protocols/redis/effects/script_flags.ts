/** The flag `no-writes`, as far as the text of a script or a library shows it. */
import luaparse, { type Node } from "luaparse";

export function isReadOnlyScript(text: string): boolean {
  return /^#!.*\bflags=\S*\bno-writes\b/.test(text);
}

/** The names in calls like `register_function{function_name = "f", flags = {"no-writes"}}`. `text` is in latin-1. */
export function readOnlyFunctionsOf(text: string): string[] {
  const names: string[] = [];
  const onCreateNode = (node: Node) => {
    if (node.type !== "TableConstructorExpression") return;
    const [name, flags] = ["function_name", "flags"].map((key) =>
      node.fields.findLast((field) => field.type === "TableKeyString" && field.key.name === key)?.value as
        | Node
        | undefined
    );
    if (name?.type !== "StringLiteral" || flags?.type !== "TableConstructorExpression") return;
    if (flags.fields.some(({ value }) => (value as Node).value === "no-writes")) {
      names.push(String(name.value));
    }
  };
  try {
    if (text.includes("no-writes")) luaparse.parse(text, { onCreateNode, encodingMode: "pseudo-latin1" });
    return names;
  } catch {
    return [];
  }
}
