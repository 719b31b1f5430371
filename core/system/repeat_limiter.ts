/**
 * A logger that limits repeated lines. Of each message a few lines per period are logged. The others are counted, and
 * summed up in one line at the end of the period:
 *
 *     peer 10.0.0.7:8101 closed: protocol error ...        \
 *     peer 10.0.0.8:8101 closed: protocol error ...         } LINES_MAX of them
 *     ...                                                  /
 *     repeated 4711 more times within 10 s: peer 10.0.0.9:8101 closed: protocol error ...
 *
 * Lines repeat if their messages are equal before the fields are filled in (logger.ts). The number of messages per
 * period is limited too; those beyond it are counted together.
 */
import type { Clock } from "./clock.ts";
import { BaseLogger, formatMessage, type LogFields, type Logger, type Severity } from "./logger.ts";

/** Lines of one message per period. */
export const LINES_MAX = 10;
export const PERIOD_MS = 10_000;
/** Messages that are counted separately. */
export const MESSAGES_MAX = 256;

interface Repeats {
  readonly severity: Severity;
  readonly startedAt: number;
  logged: number;
  /** Lines that were only counted, and the last of them. */
  counted: number;
  message: string;
  fields: LogFields | undefined;
}

export class RepeatLimiter extends BaseLogger {
  readonly #logger: Logger;
  readonly #clock: Clock;
  /** The repeats by severity and message, oldest first. Messages beyond the limit share one key: the severity. */
  readonly #repeats = new Map<string, Repeats>();
  #cancelReport: (() => void) | undefined;
  #closed = false;

  constructor(logger: Logger, clock: Clock) {
    super();
    this.#logger = logger;
    this.#clock = clock;
  }

  /** Logs the sums of the current period. Later lines aren't limited. */
  close(): void {
    this.#closed = true;
    this.#cancelReport?.();
    for (const repeats of this.#repeats.values()) this.#logSum(repeats);
    this.#repeats.clear();
  }

  protected log(severity: Severity, message: string, fields: LogFields | undefined): void {
    if (this.#closed) return this.#logger[severity](message, fields);
    const repeats = this.#repeatsOf(severity, message);
    if (repeats.logged < LINES_MAX) {
      repeats.logged++;
      return this.#logger[severity](message, fields);
    }
    repeats.counted++;
    repeats.message = message;
    repeats.fields = fields;
    this.#cancelReport ??= this.#clock.after(repeats.startedAt + PERIOD_MS - this.#clock.now(), () => this.#report());
  }

  #repeatsOf(severity: Severity, message: string): Repeats {
    const now = this.#clock.now();
    const key = `${severity} ${message}`;
    const known = this.#repeats.get(key);
    if (known !== undefined && (known.counted > 0 || now - known.startedAt < PERIOD_MS)) return known;
    if (known !== undefined) this.#repeats.delete(key);
    else if (this.#repeats.size >= MESSAGES_MAX) this.#removeExpired(now);
    const hasRoom = this.#repeats.size < MESSAGES_MAX;
    const others = hasRoom ? undefined : this.#repeats.get(severity);
    if (others !== undefined) return others;
    const repeats: Repeats = { severity, startedAt: now, logged: 0, counted: 0, message, fields: undefined };
    this.#repeats.set(hasRoom ? key : severity, repeats);
    return repeats;
  }

  #removeExpired(now: number): void {
    for (const [key, { counted, startedAt }] of this.#repeats) {
      if (counted === 0 && now - startedAt >= PERIOD_MS) this.#repeats.delete(key);
    }
  }

  /** Logs the sums of the periods that have ended, and schedules the next report. */
  #report(): void {
    const now = this.#clock.now();
    this.#cancelReport = undefined;
    let nextAt = Infinity;
    for (const [key, repeats] of this.#repeats) {
      if (repeats.counted === 0) continue;
      const endsAt = repeats.startedAt + PERIOD_MS;
      if (endsAt <= now) {
        this.#repeats.delete(key);
        this.#logSum(repeats);
      } else nextAt = Math.min(nextAt, endsAt);
    }
    if (nextAt < Infinity) this.#cancelReport = this.#clock.after(nextAt - now, () => this.#report());
  }

  #logSum({ severity, counted, message, fields }: Repeats): void {
    if (counted === 0) return;
    this.#logger[severity]("repeated {repeated} more times within {seconds} s: {last}", {
      ...fields,
      repeated: counted,
      seconds: PERIOD_MS / 1000,
      last: formatMessage(message, fields),
    });
  }
}
