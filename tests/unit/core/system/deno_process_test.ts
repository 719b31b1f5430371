import { assert, assertEquals } from "@std/assert";
import process from "node:process";
import { denoProcess } from "../../../../core/system/deno_process.ts";

Deno.test("denoProcess() has a memory peak, also if the runtime doesn't report one", () => {
  const own = Object.getOwnPropertyDescriptor(process, "resourceUsage");
  for (const resourceUsage of [process.resourceUsage, undefined]) {
    Object.defineProperty(process, "resourceUsage", { value: resourceUsage, configurable: true, writable: true });
    try {
      const info = denoProcess();
      const first = info.memory();
      assert(first.rssBytes > 0 && first.peakRssBytes >= first.rssBytes);
      const then = info.memory();
      assert(then.peakRssBytes >= first.peakRssBytes);
    } finally {
      if (own) Object.defineProperty(process, "resourceUsage", own);
      else Reflect.deleteProperty(process, "resourceUsage");
    }
  }
  assertEquals(typeof process.resourceUsage, "function");
});
