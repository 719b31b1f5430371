/**
 * The log of the process: implements the core's `Logger` with LogTape. Levels are C Dynomite's numbers and can change
 * at run time. Lines are written in the background (log_queue.ts).
 */
import { configureSync, getLogger, resetSync } from "@logtape/logtape";
import {
  BaseLogger,
  clipField,
  formatMessage,
  levelOf,
  type LogFields,
  LogLevel,
  type Severity,
} from "../../../core/system/logger.ts";
import { SystemClock, within } from "../../../core/system/clock.ts";
import { encode } from "../../../core/lib/bytes.ts";
import { FLUSH_MS, type LogFile, LogQueue } from "./log_queue.ts";

export type LogFormat = "text" | "json";

export interface LogOutput extends LogFile {
  /**
   * Opens the log file again by its name, after log rotation has renamed it. Returns false without a file. Throws when
   * the file can't be opened, and continues to use the old one.
   */
  reopen(): boolean;
  close(): void;
}

export interface Line {
  /** Milliseconds since 1970. */
  readonly timestamp: number;
  readonly severity: Severity;
  /** The message with its placeholders filled in. */
  readonly text: string;
  readonly fields: LogFields;
}

const formats = { text: formatText, json: formatJson } as const;
const logTapeLevels = { error: "error", warn: "warning", notice: "info", info: "info", debug: "debug" } as const;

/** LogTape has one configuration per process, so only one `Log` can be open at a time. */
export class Log extends BaseLogger {
  format: LogFormat;
  /** Called when the level was changed. */
  onLevel: (() => void) | undefined;
  readonly queue: LogQueue;
  readonly #output: LogOutput;
  #level: number;

  constructor(output: LogOutput, level: number, format: LogFormat) {
    super();
    this.#output = output;
    this.#level = level;
    this.format = format;
    this.queue = new LogQueue(output, new SystemClock(), (count, reason) => {
      const text = `lost ${count} log lines: ${reason}`;
      return formats[this.format]({ timestamp: Date.now(), severity: "error", text, fields: { count, reason } });
    });
    configureSync({
      reset: true,
      sinks: { output: ({ timestamp, properties }) => this.#write({ ...properties, timestamp } as Line) },
      loggers: [
        { category: "dynomite", lowestLevel: "trace", sinks: ["output"] },
        // LogTape would otherwise log its own messages to the console.
        { category: ["logtape", "meta"], lowestLevel: "fatal", sinks: [] },
      ],
    });
  }

  /** 0 to 11. Lines with a higher level are dropped. */
  get level(): number {
    return this.#level;
  }
  set level(level: number) {
    this.#level = Math.min(Math.max(level, LogLevel.Emergency), LogLevel.All);
    this.onLevel?.();
  }

  /** Reopens the log file after rotation. Returns false if there is no file; throws if it can't be opened. */
  reopen(): boolean {
    const isReopened = this.#output.reopen();
    if (isReopened) this.queue.endsInLine = false;
    return isReopened;
  }

  /** Writes the queued lines, unless the output is blocked. Later lines are dropped. */
  async close(): Promise<void> {
    resetSync();
    await this.queue.flush();
    this.#output.close();
  }

  protected log(severity: Severity, message: string, fields: LogFields = {}): void {
    if (levelOf[severity] > this.#level) return;
    // LogTape would expand braces in a message as placeholders, so the text is a property.
    getLogger("dynomite")[logTapeLevels[severity]]("{text}", {
      severity,
      text: formatMessage(message, fields),
      fields,
    });
  }
  #write(line: Line): void {
    this.queue.add(formats[this.format](line));
  }
}

/**
 * `[2026-11-23 08:29:00.123] notice: text`, in local time. Control characters and invisible formatting characters are escaped,
 * because strings from clients could otherwise add lines, control the terminal or reverse the text.
 */
export function formatText({ timestamp, severity, text }: Line): string {
  const time = new Date(timestamp);
  const local = new Date(timestamp - time.getTimezoneOffset() * 60000).toISOString();
  const escaped = text.replaceAll(/[\p{Cc}\p{Cf}\u2028\u2029\ud800-\udfff]/gu, (character) => {
    const code = character.codePointAt(0)!;
    return code < 256 ? `\\x${code.toString(16).padStart(2, "0")}` : `\\u{${code.toString(16)}}`;
  });
  return `[${local.slice(0, 10)} ${local.slice(11, 23)}] ${severity}: ${escaped}\n`;
}

/** One JSON object per line: `time` in UTC, `level`, `category`, `message`, and the fields of the message. */
export function formatJson({ timestamp, severity, text, fields }: Line): string {
  const line = {
    time: new Date(timestamp).toISOString(),
    level: severity,
    category: fields.category === undefined ? "dynomite" : `dynomite.${fields.category}`,
    message: text,
  };
  const clipped = Object.entries(fields).map((
    [name, value],
  ) => [name, typeof value === "string" ? clipField(value) : value]);
  // The first spread puts the line's own fields first, and the second keeps the message's fields from replacing them.
  return `${JSON.stringify({ ...line, ...Object.fromEntries(clipped), ...line })}\n`;
}

export function stderrOutput(): LogOutput {
  return {
    write: (bytes) => Deno.stderr.write(bytes),
    writeSync: (bytes) => Deno.stderr.writeSync(bytes),
    isTerminal: () => Deno.stderr.isTerminal(),
    reopen: () => false,
    close() {},
  };
}

/** Prints a line. If the stream is blocked, it settles after `FLUSH_MS`, and the line follows when it can. */
export function printLine(stream: Pick<LogFile, "write">, text: string): Promise<void> {
  const write = async (bytes: Uint8Array) => {
    for (let offset = 0; offset < bytes.length;) offset += await stream.write(bytes.subarray(offset));
  };
  // A closed stream is no reason to stop the node.
  return within(write(encode(`${text}\n`)).catch(() => {}), FLUSH_MS, new SystemClock());
}

/** Discards all lines. Used by a daemon without a log file. */
export function noOutput(): LogOutput {
  return {
    write: ({ length }) => Promise.resolve(length),
    writeSync: ({ length }) => length,
    reopen: () => false,
    close() {},
  };
}

/** Appends to the file at `path`, and creates it if necessary. Throws when it can't be opened. */
export function fileOutput(path: string): LogOutput {
  const open = () => Deno.openSync(path, { append: true, create: true, mode: 0o666 });
  let file = open();
  return {
    write: (bytes) => file.write(bytes),
    writeSync: (bytes) => file.writeSync(bytes),
    reopen() {
      const next = open();
      // A write in flight keeps its descriptor until it ends.
      file.close();
      file = next;
      return true;
    },
    close: () => file.close(),
  };
}

/**
 * Returns a function that writes a line, or throws. After a partial write, the next line starts with a line break, so
 * that it stays separate.
 */
export function lineWriter(file: Pick<Deno.FsFile, "writeSync">): (line: string) => void {
  const encoder = new TextEncoder();
  let isPartial = false;
  return (line) => {
    const bytes = encoder.encode(isPartial ? `\n${line}` : line);
    for (let offset = 0; offset < bytes.length;) {
      offset += file.writeSync(bytes.subarray(offset));
      isPartial = offset < bytes.length;
    }
  };
}
