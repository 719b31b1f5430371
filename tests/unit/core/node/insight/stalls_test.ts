import { assertEquals } from "@std/assert";
import { Stalls } from "../../../../../core/node/insight/stalls.ts";

Deno.test("Stalls blames the longest command, and reports only the pauses that no command explains", () => {
  const texts: string[] = [];
  const stalls = new Stalls({ record: (_, text, client) => void texts.push(`${text} / ${client}`) });
  const update = (now: number) => stalls.update(now, { wall: () => now });
  update(0);
  const longest = { time: 0, durationUs: 2e6, command: "KEYS" };
  for (const stall of [{ ...longest, durationUs: 2e4 }, { ...longest, durationUs: 2e5 }, longest]) {
    stalls.add(stall, 2300);
  }
  update(2300);
  Object.assign(longest, { client: "cron" });
  update(2550);
  update(8800);
  assertEquals(texts, [
    "stalled for 2.0 s on KEYS, the longest of 2 stalls / cron",
    "stalled for 6.0 s outside any command: check its CPU, memory and disk / undefined",
  ]);
});
