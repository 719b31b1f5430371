import { assertEquals } from "@std/assert";
import { findTarget, type Machine } from "../../../../../core/node/time/agreement.ts";

/** `a:5/0` is a machine in datacenter a with the clock 5 s and the confirmed time 0 s. `a` alone is down. */
function machinesOf(text: string): Machine[] {
  return text.split(" ").map((word, i) => {
    const [datacenter, clock, time] = word.split(/[:/]/) as [string, string?, string?];
    const reading = { clock: 1000 * Number(clock), time: time === undefined ? undefined : 1000 * +time, errorMs: 0 };
    return { name: `${i}`, datacenter, reading: clock === undefined ? undefined : reading };
  });
}

const cases: [name: string, machines: string, seconds: number, how: "jump" | "creep" | "unconfirmed"][] = [
  ["ignores one clock of three", "a:9/0 a:0/0 a:0/0", 0, "jump"],
  ["follows two clocks of three", "a:0/0 a:9/0 a:9/0", 9, "jump"],
  ["takes the median of clocks that agree", "a:0/0 a:0.1/0 a:0.4/0", 0.1, "jump"],
  ["takes the middle of two clocks that agree", "a:0/0 a:0.5/0", 0.25, "jump"],
  ["stays in a tie", "a:9/0 a:0/0", 0, "jump"],
  ["stays if no two clocks agree", "a:0/0 a:9/0 a:20/0", 0, "jump"],
  ["counts the machines that are down", "a:9/0 a:9/0 a a a", 0, "creep"],
  ["ignores most machines in one datacenter of two", "a:9/0 a:9/0 a:9/0 b:0/0", 0, "jump"],
  ["ignores most datacenters with few machines", "a:9/0 b:9/0 c:0/0 c:0/0 c:0/0", 0, "jump"],
  ["catches up with most times after a pause", "a:0/0 a:9/9 a:50/9", 9, "jump"],
  ["only creeps toward a single other time", "a:0/0 a:8/8", 4, "creep"],
  ["gives a starting node the time of a peer", "a:9 a:0/0", 0, "jump"],
  ["gives a starting node the time to which the others have crept", "a:0.4 a:0.4/0.1 a:0.4/0.1", 0.1, "jump"],
  ["gives a starting node most clocks, if the time is far from them", "a:9 a:9/0 a", 9, "jump"],
  ["confirms no clock of a minority", "a:9 a a", 9, "unconfirmed"],
  ["takes the earlier clock if nodes start in a tie", "a:9 a:0", 0, "unconfirmed"],
  ["takes most clocks of a datacenter that is cut off", "a:-9 a:0 a:0 b b b", 0, "unconfirmed"],
];

for (const [name, machines, seconds, how] of cases) {
  Deno.test(`findTarget() ${name}`, () => {
    const [min, max] = [1000 * seconds, 1000 * seconds];
    const expected = { min, max, isConfirmed: how !== "unconfirmed", mayJump: how !== "creep" };
    assertEquals(findTarget(machinesOf(machines)), expected);
  });
}
