/**
 * Writes the results of Redis' suite to README.md, and their sum to the manual.
 *
 *     deno run --allow-read --allow-write tests/redis_suite/write_readme.ts
 */
import { replaceMarked } from "../../conf/tools/docs/tables.ts";
import { sumOf } from "./comparison.ts";
import { expectedFailures } from "./expected_failures.ts";
import results from "./results.json" with { type: "json" };

/** A Markdown table without the padding that `deno fmt` would add. */
function tableOf(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const lines = [head, head.map(() => "---"), ...rows].map((cells) => `| ${cells.join(" | ")} |`);
  return `<!-- deno-fmt-ignore-start -->\n\n${lines.join("\n")}\n\n<!-- deno-fmt-ignore-end -->\n`;
}

/** Returns the text of README.md with the expected failures up to date. */
export function withFailures(readme: string): string {
  const rows = expectedFailures.map(({ reason, tests }) => {
    const units = Object.entries(tests).map(([unit, names]) =>
      `${unit.replace(/^unit\//, "")}: ${names.map((name) => `"${name.replaceAll("|", "\\|")}"`).join(", ")}`
    );
    return [reason, units.join("; ")];
  });
  return replaceMarked(readme, "redis-suite", tableOf(["reason", "tests"], rows));
}

/** Returns the text of docs/reference/redis.md with the counts up to date. */
export function withCounts(page: string): string {
  const rowOf = (title: string, pattern: RegExp) => {
    const found = Object.entries(results).filter(([unit]) => pattern.test(unit)).map(([, counts]) => counts);
    const { passed, tests } = sumOf(found);
    return [title, ...[found.length, tests, passed].map((count) => count.toLocaleString("en-US"))];
  };
  const rows = [
    rowOf("data types", /^unit\/type\//),
    rowOf("other commands", /^unit\/(?!type\/|acl)/),
    rowOf("access control, on one node", /^unit\/acl/),
    rowOf("all", /./),
  ];
  return replaceMarked(page, "redis-suite", tableOf(["subject", "units", "tests", "passed"], rows));
}

if (import.meta.main) {
  const files = [["./README.md", withFailures], ["../../docs/reference/redis.md", withCounts]] as const;
  for (const [path, update] of files) {
    const file = new URL(path, import.meta.url);
    await Deno.writeTextFile(file, update(await Deno.readTextFile(file)));
  }
}
