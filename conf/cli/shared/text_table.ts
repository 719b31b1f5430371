/** Tables for a terminal. Widths are terminal columns: a wide character, such as 日, takes two. */
import stringWidth from "string-width";

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => string;
  readonly alignRight?: true;
  /** Keeps a column in place while its numbers change. */
  readonly minWidth?: number;
  /**
   * In a narrow terminal the columns with the highest number are dropped first. By default a column is always shown.
   */
  readonly dropOrder?: number;
}

const GAP = "  ";

/** The titles and one line per row. Drops columns, then truncates lines, to fit into `maxWidth`. */
export function formatTable<Row>(columns: readonly Column<Row>[], rows: readonly Row[], maxWidth = Infinity): string[] {
  const shown = columns.map((column) => {
    const cells = [column.title, ...rows.map((row) => printable(column.cell(row)))];
    return { column, cells, width: Math.max(column.minWidth ?? 0, ...cells.map((cell) => stringWidth(cell))) };
  });
  const totalWidth = () => shown.reduce((sum, { width }) => sum + width, 0) + GAP.length * (shown.length - 1);
  while (totalWidth() > maxWidth) {
    const last = Math.max(...shown.map(({ column }) => column.dropOrder ?? 0));
    if (last === 0) break;
    shown.splice(shown.findLastIndex(({ column }) => column.dropOrder === last), 1);
  }
  return Array.from({ length: rows.length + 1 }, (_, line) => {
    const text = shown.map(({ column, cells, width }) => pad(cells[line]!, width, column.alignRight)).join(GAP);
    return truncate(text.trimEnd(), maxWidth);
  });
}

function pad(text: string, width: number, alignRight = false): string {
  const blanks = " ".repeat(Math.max(0, width - stringWidth(text)));
  return alignRight ? blanks + text : text + blanks;
}

/** Replaces the end of a string that is wider than `maxWidth` by an ellipsis. */
export function truncate(text: string, maxWidth: number): string {
  if (stringWidth(text) <= maxWidth) return text;
  if (maxWidth < 1) return "";
  let start = "";
  let width = 0;
  for (const { segment: character } of new Intl.Segmenter().segment(text)) {
    width += stringWidth(character);
    if (width > maxWidth - 1) break;
    start += character;
  }
  return `${start}…`;
}

/** Replaces control characters. Names and errors come from other nodes and must not control the terminal. */
export function printable(text: string): string {
  return text.replaceAll(/[\p{Cc}\p{Cf}\u2028\u2029]/gu, "?");
}
