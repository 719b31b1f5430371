/**
 * The terminal while `dynomite top` runs: the alternate screen, no cursor, and keys without Enter. `restore` undoes all
 * of it.
 */
import { onSignal } from "../../../setup/process/early_signals.ts";
import type { PageLine, PageSize } from "./page.ts";

const ENTER = "\x1b[?1049h\x1b[?25l";
const LEAVE = "\x1b[?25h\x1b[?1049l";
const HOME = "\x1b[H";
const CLEAR_LINE = "\x1b[K";
const CLEAR_BELOW = "\x1b[J";
const RESET_STYLE = "\x1b[0m";
/** Terminals that support synchronized output show everything in between at once. */
const FRAME_BEGIN = "\x1b[?2026h";
const FRAME_END = "\x1b[?2026l";

const colorStyles: Readonly<Record<PageLine["style"], string>> = {
  plain: "",
  title: "\x1b[1m",
  alert: "\x1b[31m",
  dim: "\x1b[2m",
};
/** The styles used when NO_COLOR is set. */
const monochromeStyles = { ...colorStyles, alert: "\x1b[1m" };

const QUIT_KEYS = new Set(["q", "Q", "\x03", "\x04"]);
const QUIT_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
const DEFAULT_SIZE: PageSize = { columns: 80, rows: 24 };

export class Screen {
  /** Resolves when the user quits or the terminal is closed. */
  readonly closed: Promise<void>;
  readonly #close: () => void;
  readonly #handlers: readonly Disposable[];
  #isRaw = false;
  #isRestored = false;

  constructor(onResize: () => void) {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.closed = promise;
    this.#close = resolve;
    this.#handlers = [...QUIT_SIGNALS.map((signal) => onSignal(signal, this.#close)), onSignal("SIGWINCH", onResize)];
    if (Deno.stdin.isTerminal()) {
      Deno.stdin.setRaw(true);
      this.#isRaw = true;
      void this.#readKeys();
    }
    write(ENTER);
  }

  get size(): PageSize {
    try {
      const { columns, rows } = Deno.consoleSize();
      if (columns > 0 && rows > 0) return { columns, rows };
    } catch {
      // The terminal doesn't report its size.
    }
    return DEFAULT_SIZE;
  }

  draw(lines: readonly PageLine[]): void {
    const styles = Deno.noColor ? monochromeStyles : colorStyles;
    const body = lines.map(({ text, style }) => `${styles[style]}${text}${RESET_STYLE}${CLEAR_LINE}`).join("\r\n");
    write(`${FRAME_BEGIN}${HOME}${body}${CLEAR_BELOW}${FRAME_END}`);
  }

  /** Safe to call twice. */
  restore(): void {
    if (this.#isRestored) return;
    this.#isRestored = true;
    for (const handler of this.#handlers) handler[Symbol.dispose]();
    try {
      if (this.#isRaw) Deno.stdin.setRaw(false);
      write(LEAVE);
    } catch {
      // The terminal was closed.
    }
  }

  async #readKeys(): Promise<void> {
    const bytes = new Uint8Array(64);
    const decoder = new TextDecoder();
    try {
      while (!this.#isRestored) {
        const count = await Deno.stdin.read(bytes);
        if (count === null) break;
        if ([...decoder.decode(bytes.subarray(0, count))].some((key) => QUIT_KEYS.has(key))) break;
      }
    } catch {
      // The terminal was closed.
    }
    this.#close();
  }
}

const encoder = new TextEncoder();

function write(text: string): void {
  const bytes = encoder.encode(text);
  for (let offset = 0; offset < bytes.length;) offset += Deno.stdout.writeSync(bytes.subarray(offset));
}
