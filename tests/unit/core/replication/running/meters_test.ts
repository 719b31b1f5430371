import { assert, assertEquals } from "@std/assert";
import { ServerMeter, StallMeter } from "../../../../../core/replication/running/meters.ts";
import { SimClock } from "../../../../support/sim_clock.ts";
import { SimProcess } from "../../../../support/sim_process.ts";

/** A process with a heartbeat timer, whose `step` runs every ms in which it isn't blocked. */
function runProcess(step: (process: SimProcess) => void, isExcused = false) {
  const clock = new SimClock();
  const process = new SimProcess({ clock, wallOffset: () => 0, onError: (error) => assert(false, String(error)) });
  let probes = 0;
  const meter = new StallMeter(process, (ms, task) => void (probes++, process.after(ms, task)), () => isExcused);
  // Like `SelfCheck`, it measures the speed over ten heartbeats.
  let [speed, period] = [{ cpuPercent: 0, lagMs: 0 }, { at: 0, cpuMs: 0, lateMs: 0, ticks: 0 }];
  const beat = (dueAt = process.now() + 100) =>
    process.after(100, () => {
      const at = process.now();
      meter.tick(100, at - dueAt, speed);
      period.lateMs += at - dueAt;
      if (++period.ticks === 10) {
        speed = { cpuPercent: 100 * (meter.cpuMs - period.cpuMs) / (at - period.at), lagMs: period.lateMs / 10 };
        period = { at, cpuMs: meter.cpuMs, lateMs: 0, ticks: 0 };
      }
      beat();
    });
  beat();
  process.cpuMsPerByte = 1;
  const stop = process.every(1, () => step(process));
  clock.advance(10_000);
  stop();
  clock.advance(3_000);
  const before = probes;
  clock.advance(1_000);
  assertEquals(probes, before, "an idle process isn't probed");
  assert(meter.stalledMs > 0 || probes <= 130, `${probes} probes without a stall`);
  return Math.round(meter.stalledMs / 100);
}

Deno.test("StallMeter counts the time in which a process neither works nor idles", () => {
  const limited = (cpuLimit: number) => (process: SimProcess) => Object.assign(process, { cpuLimit }).onRead(1);
  const stopped = (process: SimProcess) => process.now() % 1000 < 2 && process.block(500);
  const cases: [name: string, step: (process: SimProcess) => void, min: number, max: number][] = [
    ["idle", () => {}, 0, 0],
    ["saturated", (process) => process.onRead(1), 0, 0],
    ["slow commands", (process) => process.onRead(400), 0, 0],
    ["a core that two others share", (process) => (process.onRead(100), process.block(200)), 0, 0],
    ["a limit of a quarter of a core", limited(0.25), 40, 75],
    ["a limit of 0.4 cores", limited(0.4), 25, 60],
    [
      "a limit of a fifth of a core, with long turns",
      (process) => Object.assign(process, { cpuLimit: 0.2 }).onRead(20),
      25,
      80,
    ],
    ["stopped half of the time", stopped, 40, 55],
    ["stopped in step with the heartbeats", (process) => process.now() % 110 < 1 && process.block(99), 70, 90],
    ["stopped while it works", (process) => (stopped(process), process.onRead(0.2)), 40, 55],
  ];
  for (const [name, step, min, max] of cases) {
    const percent = runProcess(step);
    assert(percent >= min && percent <= max, `${name}: ${percent} %`);
  }
  assertEquals(runProcess(stopped, true), 0, "an announced pause");
});

Deno.test("ServerMeter measures a server's load while it answers slowly", async () => {
  const clock = new SimClock();
  let [queries, cpuMs]: [number, number | undefined] = [0, 0];
  const meter = new ServerMeter(clock, { askCpuMs: () => (queries++, Promise.resolve(cpuMs)) });
  const run = async (ms: number, fastestMs: number, share = 0) => {
    for (let elapsed = 0; elapsed < ms; elapsed += 100) {
      clock.advance(100);
      if (cpuMs !== undefined) cpuMs += 100 * share;
      meter.tick(fastestMs);
      await Promise.resolve();
    }
    return [meter.share, queries];
  };
  assertEquals(await run(1000, 25), [1, 0], "a fast server");
  assertEquals(await run(1000, Infinity), [1, 0], "no answers");
  assertEquals(await run(500, 26, 0.5), [1, 1]);
  assertEquals(await run(100, 26, 0.5), [0.5, 2]);
  assertEquals(await run(500, 26, 0.25), [0.25, 3]);
  cpuMs = 0;
  assertEquals(await run(500, 26), [1, 4], "a restart");
  assertEquals(await run(500, 26), [0, 5]);
  cpuMs = undefined;
  assertEquals(await run(1000, 26), [1, 7], "a refusal");
});
