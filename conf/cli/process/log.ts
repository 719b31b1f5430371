/**
 * The log of the process: implements the core's `Logger` with LogTape. Levels are C Dynomite's numbers and can change
 * at run time. Writes are synchronous, so that the last lines before an exit aren't lost.
 */
import { configureSync, getLogger, type LogRecord, resetSync } from "@logtape/logtape";
import {
  clipField,
  formatMessage,
  levelOf,
  type LogFields,
  type Logger,
  LogLevel,
  messageOf,
  type Severity,
} from "../../../core/system/logger.ts";

export type LogFormat = "text" | "json";

export interface LogOutput {
  /** Writes a line that ends with a line break, or throws. */
  write(line: string): void;
  /**
   * Opens the log file again by its name, after log rotation has renamed it. Returns false without a file. Throws when
   * the file can't be opened, and continues to use the old one.
   */
  reopen(): boolean;
  close(): void;
}

/** LogTape's level of each severity. */
const logTapeLevels = { error: "error", warn: "warning", notice: "info", info: "info", debug: "debug" } as const;

const formats = { text: formatText, json: formatJson } as const;
const category = "dynomite";

/** LogTape has one configuration per process, so only one `Log` can be open at a time. */
export class Log implements Logger {
  /** Called when the level was changed. */
  onLevel: (() => void) | undefined;
  readonly #output: LogOutput;
  #format: (record: Line) => string;
  #level: number;
  /** Lines that couldn't be written since the last successful write. */
  #lostCount = 0;
  #lostReason = "";

  constructor(output: LogOutput, level: number, format: LogFormat) {
    this.#output = output;
    this.#level = level;
    this.#format = formats[format];
    configureSync({
      reset: true,
      sinks: { output: (record: LogRecord) => this.#write(record) },
      loggers: [
        { category, lowestLevel: "trace", sinks: ["output"] },
        // LogTape would otherwise log its own messages to the console.
        { category: ["logtape", "meta"], lowestLevel: "fatal", sinks: [] },
      ],
    });
  }

  set format(format: LogFormat) {
    this.#format = formats[format];
  }
  /** 0 to 11. Lines with a higher level are dropped. */
  get level(): number {
    return this.#level;
  }
  set level(level: number) {
    this.#level = Math.min(Math.max(level, LogLevel.Emergency), LogLevel.All);
    this.onLevel?.();
  }

  error(text: string, fields?: LogFields): void {
    this.#log("error", text, fields);
  }
  warn(text: string, fields?: LogFields): void {
    this.#log("warn", text, fields);
  }
  notice(text: string, fields?: LogFields): void {
    this.#log("notice", text, fields);
  }
  info(text: string, fields?: LogFields): void {
    this.#log("info", text, fields);
  }
  debug(text: string, fields?: LogFields): void {
    this.#log("debug", text, fields);
  }

  /** See `LogOutput.reopen`. */
  reopen(): boolean {
    return this.#output.reopen();
  }

  /** Later lines are dropped. */
  close(): void {
    resetSync();
    this.#output.close();
  }

  #log(severity: Severity, text: string, fields: LogFields = {}): void {
    if (levelOf[severity] > this.#level) return;
    const { category: subcategory, ...facts } = fields;
    const logger = getLogger(subcategory === undefined ? category : [category, String(subcategory)]);
    // LogTape would expand braces in a message as placeholders, so the text is a property.
    logger[logTapeLevels[severity]]("{text}", { severity, text: formatMessage(text, facts), facts });
  }

  /**
   * A failed write, such as to a full disk, drops the line. The next successful write reports how many were dropped.
   */
  #write(record: Line): void {
    try {
      if (this.#lostCount > 0) {
        const text = `lost ${this.#lostCount} log lines: ${this.#lostReason}`;
        const facts = { count: this.#lostCount, reason: this.#lostReason };
        const properties = { severity: "error", text, facts };
        this.#output.write(this.#format({ timestamp: record.timestamp, category: [category], properties }));
        this.#lostCount = 0;
      }
      this.#output.write(this.#format(record));
    } catch (error) {
      this.#lostCount++;
      this.#lostReason = messageOf(error);
    }
  }
}

/** The properties are `severity`, `text` and `facts`. */
type Line = Pick<LogRecord, "timestamp" | "category" | "properties">;

/**
 * `[2026-11-23 08:29:00.123] notice: text`, in local time. Control characters and invisible formatting characters are escaped,
 * because texts from clients could otherwise add lines, control the terminal or reverse the text.
 */
export function formatText({ timestamp, properties }: Line): string {
  const time = new Date(timestamp);
  const local = new Date(timestamp - time.getTimezoneOffset() * 60000).toISOString();
  const text = String(properties.text).replaceAll(/[\p{Cc}\p{Cf}\u2028\u2029\ud800-\udfff]/gu, (character) => {
    const code = character.codePointAt(0)!;
    return code < 256 ? `\\x${code.toString(16).padStart(2, "0")}` : `\\u{${code.toString(16)}}`;
  });
  return `[${local.slice(0, 10)} ${local.slice(11, 23)}] ${String(properties.severity)}: ${text}\n`;
}

/** One JSON object per line: `time` in UTC, `level`, `category`, `message`, and the fields of the message. */
export function formatJson({ timestamp, category, properties }: Line): string {
  const { severity, text } = properties;
  const facts = Object.entries(properties.facts as LogFields).map(([name, fact]) =>
    [name, typeof fact === "string" ? clipField(fact) : fact] as const
  );
  const line = {
    time: new Date(timestamp).toISOString(),
    level: severity,
    category: category.join("."),
    message: text,
  };
  // The first spread puts the line's own fields first, the second keeps facts from replacing them.
  return `${JSON.stringify({ ...line, ...Object.fromEntries(facts), ...line })}\n`;
}

export function stderrOutput(): LogOutput {
  return { write: lineWriter(Deno.stderr), reopen: () => false, close() {} };
}

/** For a daemon without a log file. */
export function noOutput(): LogOutput {
  return { write() {}, reopen: () => false, close() {} };
}

/** Appends to the file at `path`, and creates it if necessary. Throws when it can't be opened. */
export function fileOutput(path: string): LogOutput {
  const open = () => Deno.openSync(path, { append: true, create: true, mode: 0o666 });
  let file = open();
  let write = lineWriter(file);
  return {
    write: (line) => write(line),
    reopen() {
      const next = open();
      file.close();
      file = next;
      write = lineWriter(file);
      return true;
    },
    close: () => file.close(),
  };
}

interface Writer {
  writeSync(bytes: Uint8Array): number;
}

/**
 * Returns a function that writes a line, or throws. After a partial write, the next line starts with a line break, so
 * that it stays separate.
 */
export function lineWriter(file: Writer): (line: string) => void {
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
