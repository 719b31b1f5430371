/** Tables whose cells are the median of several samples, with their range. */
import { median } from "./estimate.ts";

/** Three significant digits, and none after the point for a whole number. */
function formatNumber(value: number): string {
  const size = Math.abs(value);
  return value.toLocaleString("en-US", { maximumFractionDigits: size >= 100 ? 0 : size >= 10 ? 1 : 2 });
}

/** `12.5 (11–14.2)`. Without the range if all values look the same, and empty without values. */
export function formatSamples(values: readonly number[]): string {
  if (values.length === 0) return "";
  const [middle, low, high] = [median(values), Math.min(...values), Math.max(...values)].map(formatNumber);
  return low === high ? middle! : `${middle} (${low}–${high})`;
}

/** Rows and columns are in the order of their first sample. */
export class SampleTable {
  readonly #rows = new Map<string, Map<string, number[]>>();
  readonly #columns = new Set<string>();

  /** `labels`: the titles of the columns that name a row. */
  constructor(readonly labels: readonly string[]) {}

  /** Adds a sample to each cell of the row that `figures` names. */
  add(row: readonly (string | number)[], figures: Readonly<Record<string, number | undefined>>): void {
    const name = row.join(" | ");
    const cells = this.#rows.get(name) ?? new Map<string, number[]>();
    this.#rows.set(name, cells);
    for (const [column, value] of Object.entries(figures)) {
      this.#columns.add(column);
      if (value !== undefined) cells.set(column, [...cells.get(column) ?? [], value]);
    }
  }

  /** Markdown. */
  toString(): string {
    const columns = [...this.#columns];
    return [
      [...this.labels, ...columns],
      [...this.labels.map(() => "---"), ...columns.map(() => "--:")],
      ...[...this.#rows].map(([name, cells]) => [name, ...columns.map((one) => formatSamples(cells.get(one) ?? []))]),
    ].map((cells) => `| ${cells.join(" | ")} |\n`).join("");
  }
}
