/**
 * `dynomite top`: a table of the cluster that is updated until q or Ctrl-C. With --once, or if stdout isn't a terminal, it takes
 * two samples, prints one table and exits.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { integer, mismatch, type ValueType } from "../../../options/value_types.ts";
import { AdminError } from "../../shared/admin_client.ts";
import type { Command } from "../../shared/command.ts";
import { renderPage } from "./page.ts";
import { type ClusterSample, ClusterSampler } from "./sampler.ts";
import { Screen } from "./screen.ts";

const DEFAULT_INTERVAL_MS = 2_000;

/** A number of seconds, with fractions, as milliseconds. */
function seconds(min: number, max: number): ValueType<number> {
  const expected = `a number of seconds from ${min} to ${max}`;
  return {
    expected,
    parse(text) {
      const value = /^\d+(\.\d+)?$/.test(text) ? Number(text) : NaN;
      return value >= min && value <= max ? Math.round(value * 1000) : mismatch(expected, text);
    },
    format: (milliseconds) => String(milliseconds / 1000),
  };
}

export const top: Command<{ intervalMs: number; once: true; statsPort: number }> = {
  flags: [
    {
      short: "i",
      long: "interval",
      field: "intervalMs",
      argument: { shown: "S", type: seconds(0.1, 3600) },
      doc: `seconds between updates (default: ${DEFAULT_INTERVAL_MS / 1000})`,
    },
    {
      short: "1",
      long: "once",
      doc: "print the table once and exit; the default if stdout isn't a terminal",
    },
    {
      long: "stats-port",
      argument: { shown: "N", type: integer(1, 65535) },
      doc: "stats port of the other nodes (default: as far from their peer port as on the queried node)",
    },
  ],
  details: "Press q or Ctrl-C to quit. Rates cover the time since the last update.",
  async run({ intervalMs = DEFAULT_INTERVAL_MS, once, statsPort }, client) {
    const sampler = new ClusterSampler(client, { statsPort, now: () => performance.now() });
    const first = await sampler.sample();
    if (!once && Deno.stdout.isTerminal()) {
      await showLive(sampler, first, intervalMs);
    } else {
      await sleep(intervalMs);
      const frame = { time: timeOfDay(), hint: "", problem: "" };
      const page = renderPage(await sampler.sample(), frame, { columns: Infinity, rows: Infinity });
      console.log(page.map(({ text }) => text).join("\n"));
    }
    return 0;
  },
};

/** Returns when the user quits. */
async function showLive(sampler: ClusterSampler, first: ClusterSample, intervalMs: number): Promise<void> {
  let sample = first;
  let problem = "";
  const draw = () => {
    const frame = { time: timeOfDay(), hint: `updated every ${intervalMs / 1000} s; press q to quit`, problem };
    screen.draw(renderPage(sample, frame, screen.size));
  };
  const screen = new Screen(draw);
  const timer = new AbortController();
  try {
    while (true) {
      draw();
      try {
        const sampled = sleep(intervalMs, undefined, { signal: timer.signal }).then(() => sampler.sample());
        const next = await Promise.race([screen.closed, sampled]);
        if (!next) return;
        sample = next;
        problem = "";
      } catch (error) {
        if (!(error instanceof AdminError)) throw error;
        problem = error.message;
      }
    }
  } finally {
    timer.abort();
    screen.restore();
  }
}

function timeOfDay(): string {
  return new Date().toTimeString().slice(0, "00:00:00".length);
}
