/**
 * Signal handlers:
 *
 *     SIGINT, SIGTERM    answer the requests in flight, then exit with 0; another one, at least a second later, exits
 *                        immediately (130, 143)
 *     SIGHUP             reopen the log file, for log rotation, and read the configuration again
 *     SIGTTIN, SIGTTOU   raise or lower the log level
 *     SIGUSR1, SIGUSR2   only logged; the runtime may trim its memory on SIGUSR2 (memory_release.ts)
 */
import inspector from "node:inspector";
import { type Clock, SystemClock } from "../../../core/system/clock.ts";
import { messageOf } from "../../../core/system/logger.ts";
import { onSignal } from "./early_signals.ts";
import type { Log } from "./log.ts";

/** Installs a handler for the life of the process. */
export type AddSignalListener = (signal: Deno.Signal, handler: () => void) => void;

const CLOSING_MS = 2_000;

/**
 * On SIGUSR1, `deno run` opens a debugger port, through which any local user could control the process. That can't be
 * disabled, so the port is closed immediately. The runtime may handle the signal after this handler, so closing is
 * repeated for a while. The compiled executable opens no such port.
 */
export function refuseDebugger(): void {
  if (Deno.build.standalone) return;
  onSignal("SIGUSR1", () => {
    inspector.close();
    const timer = setInterval(() => inspector.close(), 1);
    Deno.unrefTimer(timer);
    Deno.unrefTimer(setTimeout(() => clearInterval(timer), CLOSING_MS));
  });
}

export interface SignalActions {
  /** Starts a graceful stop. Called once. `code` is the exit code if the node hasn't started yet. */
  stop(code: number): void;
  /** Reads the configuration again. */
  reload(): void;
  /** Exits immediately. */
  exit(code: number): void;
}

/** The numbers on Linux, for the log and exit codes. */
const numbers = { SIGHUP: 1, SIGINT: 2, SIGUSR1: 10, SIGUSR2: 12, SIGTERM: 15, SIGTTIN: 21, SIGTTOU: 22 } as const;
type HandledSignal = keyof typeof numbers;

/** Ctrl-C reaches a node under `deno task` twice: from the terminal, and from the task. */
const REPEATED_MS = 1_000;

export function handleSignals(
  addListener: AddSignalListener,
  log: Pick<Log, "level" | "reopen" | "notice" | "error">,
  actions: SignalActions,
  clock: Pick<Clock, "now"> = new SystemClock(),
): void {
  /** Time of the first signal. */
  let stoppedAt: number | undefined;
  const logSignal = (signal: HandledSignal, action: string) =>
    log.notice("signal {number} ({signal}) received: {action}", { number: numbers[signal], signal, action });

  const stop = (signal: "SIGINT" | "SIGTERM") => () => {
    const code = 128 + numbers[signal];
    if (stoppedAt !== undefined) {
      if (clock.now() - stoppedAt < REPEATED_MS) return;
      logSignal(signal, "exiting immediately");
      return actions.exit(code);
    }
    stoppedAt = clock.now();
    logSignal(signal, "stopping");
    actions.stop(code);
  };
  const changeLevel = (signal: "SIGTTIN" | "SIGTTOU", by: number) => () => {
    log.level += by;
    logSignal(signal, `log level is now ${log.level}`);
  };
  const reload = () => {
    actions.reload();
    try {
      logSignal("SIGHUP", log.reopen() ? "log file reopened" : "there is no log file to reopen");
    } catch (error) {
      log.error("signal {number} ({signal}) received: can't reopen the log file, still using the old one: {reason}", {
        number: numbers.SIGHUP,
        signal: "SIGHUP",
        reason: messageOf(error),
      });
    }
  };
  const handlers: Record<HandledSignal, () => void> = {
    SIGINT: stop("SIGINT"),
    SIGTERM: stop("SIGTERM"),
    SIGTTIN: changeLevel("SIGTTIN", 1),
    SIGTTOU: changeLevel("SIGTTOU", -1),
    SIGUSR1: () => logSignal("SIGUSR1", "ignored"),
    SIGUSR2: () => logSignal("SIGUSR2", "ignored"),
    SIGHUP: reload,
  };
  for (const [signal, handler] of Object.entries(handlers)) addListener(signal as HandledSignal, handler);
}
