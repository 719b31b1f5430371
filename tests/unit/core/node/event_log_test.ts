import { assertEquals } from "@std/assert";
import { retained } from "../../../../core/node/event_log.ts";

Deno.test("retained() keeps an old election in a flood of flushes", () => {
  const events = Array.from(
    { length: 9 },
    (_, time) => ({ time, type: time ? "flush" : "primary", node: "", text: "" }),
  );
  assertEquals(retained(events, 3).map(({ time }) => time), [8, 7, 0]);
});
