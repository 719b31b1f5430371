import { assertEquals } from "@std/assert";
import { mergeInfoTexts } from "../../../../../protocols/redis/answers/merged_info.ts";

const textOf = (lines: string) => lines.replaceAll(" | ", "\r\n") + "\r\n";

Deno.test("mergeInfoTexts() adds counts, recomputes derived figures, and takes the rest from the first", () => {
  const info = (n: number, commands: string) =>
    textOf(
      `# Server | tcp_port:${n} |  | # Memory | used_memory:${1024 * n} | used_memory_human:x | ` +
        `mem_fragmentation_ratio:${n}.00 |  | # Stats | latency_99th_usec:${n} |  | # Commandstats | ${commands}`,
    );
  const get = (calls: number, usec: number) => `cmdstat_get:calls=${calls},usec=${usec},usec_per_call=0.00`;
  assertEquals(
    mergeInfoTexts([info(1, get(1, 5)), info(2, `${get(3, 5)} | cmdstat_set:calls=1,usec=2,usec_per_call=2.00`)]),
    textOf(
      "# Server | tcp_port:1 |  | # Memory | used_memory:3072 | used_memory_human:3.00K | " +
        "mem_fragmentation_ratio:1.00 |  | # Stats | latency_99th_usec:2 |  | # Commandstats | " +
        "cmdstat_get:calls=4,usec=10,usec_per_call=2.50 | cmdstat_set:calls=1,usec=2,usec_per_call=2.00",
    ),
  );
});

Deno.test("mergeInfoTexts() takes the longest of the slow commands, which only some workers have", () => {
  const info = (fields: string) => textOf(`# Commandstats | cmdstat_get:failed_calls=${fields}`);
  assertEquals(
    mergeInfoTexts(
      ["1", "1,slowlog_count=1,slowlog_time_ms_max=9.50", "1,slowlog_count=2,slowlog_time_ms_max=3.00"].map(info),
    ),
    info("3,slowlog_count=3,slowlog_time_ms_max=9.50"),
  );
});
