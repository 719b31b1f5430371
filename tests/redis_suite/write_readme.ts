/**
 * Writes the tests of Redis' suite that fail to README.md.
 *
 *     deno run --allow-read --allow-write tests/redis_suite/write_readme.ts
 */
import { replaceMarked } from "../../conf/tools/docs/tables.ts";
import { type ExpectedFailures, expectedFailures } from "./expected_failures.ts";

/** The tests by reason, as a Markdown table without the padding that `deno fmt` would add. */
export function describeFailures(list: readonly ExpectedFailures[]): string {
  const rows = list.map(({ reason, tests }) => {
    const units = Object.entries(tests).map(([unit, names]) =>
      `${unit.replace(/^unit\//, "")}: ${names.map((name) => `"${name.replaceAll("|", "\\|")}"`).join(", ")}`
    );
    return [reason, units.join("; ")];
  });
  const lines = [["reason", "tests"], ["---", "---"], ...rows].map((cells) => `| ${cells.join(" | ")} |`);
  return `<!-- deno-fmt-ignore-start -->\n\n${lines.join("\n")}\n\n<!-- deno-fmt-ignore-end -->\n`;
}

/** Returns the text of README.md with all tables up to date. */
export function describeAll(readme: string): string {
  return [undefined, "server", "embedded", "replicas", "shards"].reduce((text: string, setup) => {
    const table = describeFailures(expectedFailures.filter((group) => group.with === setup));
    return replaceMarked(text, setup === undefined ? "redis-suite" : `redis-suite-${setup}`, table);
  }, readme);
}

if (import.meta.main) {
  const readme = new URL("./README.md", import.meta.url);
  await Deno.writeTextFile(readme, describeAll(await Deno.readTextFile(readme)));
}
