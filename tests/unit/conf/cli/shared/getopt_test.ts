import { assertEquals, assertThrows } from "@std/assert";
import { FlagError, numberArgument, readArguments, textArgument } from "../../../../../conf/cli/shared/getopt.ts";
import { integer } from "../../../../../conf/options/value_types.ts";

const rows = [
  { short: "h", long: "help", field: "help", doc: "" },
  { short: "n", long: "number", field: "n", argument: numberArgument(integer(1, 9)), doc: "" },
  { long: "name", field: "names", argument: textArgument("a name"), doc: "", repeated: true },
] as const;

function read(...args: string[]) {
  const others: string[] = [];
  const { values } = readArguments(rows, args, (argument) => void others.push(argument));
  return { values, others };
}

Deno.test("readArguments() passes on other arguments, and all after --", () => {
  assertEquals(read("a", "-n", "3", "b", "-", "--", "-n", "c"), {
    values: { n: 3 },
    others: ["a", "b", "-", "-n", "c"],
  });
  assertEquals(read("--name=x", "--name", "y", "-?"), { values: { names: ["x", "y"], help: true }, others: [] });
  assertEquals(read(), { values: {}, others: [] });
});

Deno.test("readArguments() throws on unknown flags and invalid values", () => {
  for (const args of [["--unknown"], ["-x"], ["-n"], ["-n", "0", "-n", "1"], ["-h-"], ["--n"], ["--help=1"]]) {
    assertThrows(() => read(...args), FlagError);
  }
});

Deno.test("readArguments() changes no value and no operand, whatever it looks like", () => {
  for (const text of ["-abc", "--", "--help", "false", "007", "1e3", "a=b", "=", "a.b", "a\nb", " "]) {
    assertEquals(read("--name", text, `--name=${text}`), { values: { names: [text, text] }, others: [] });
    assertEquals(read("--", text), { values: {}, others: [text] });
  }
  assertEquals(read("-h", "false", "007", "", "-hn3", "--num=4"), {
    values: { help: true, n: 4 },
    others: ["false", "007", ""],
  });
});
