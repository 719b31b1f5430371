import wrapAnsi from "wrap-ansi";

/**
 * Splits `text` at spaces into lines of at most `width` columns. The library takes 40 ms to load, so a node and a health
 * check must not import this file.
 */
export function wrap(text: string, width: number): string[] {
  return wrapAnsi(text, width).split("\n");
}
