import { assertEquals } from "@std/assert";
import { MemoryRelease } from "../../../../../conf/setup/process/memory_release.ts";

const MB = 2 ** 20;

/** Returns a function that lets seconds pass with these sizes in MB, and returns the steps that were taken. */
function start(limit = Infinity) {
  const state = { rss: 100, heap: 20, external: 10, cpu: 0, requests: 0 };
  const steps: string[] = [];
  let [now, userSeconds, work] = [0, 0, 0];
  const release = new MemoryRelease({
    memory: () => ({
      rssBytes: state.rss * MB,
      peakRssBytes: 0,
      heapBytes: state.heap * MB,
      externalBytes: state.external * MB,
    }),
    cpu: () => ({ userSeconds, systemSeconds: 0 }),
    collect: () => void steps.push("collect"),
    clientWork: () => work,
    limitBytes: () => limit * MB,
    endCollection() {},
    trim: () => void steps.push("trim"),
  }, 0);
  release.check(now);
  return (seconds: number, changes: Partial<typeof state> = {}) => {
    Object.assign(state, changes);
    for (let i = 0; i < seconds; i++) {
      userSeconds += state.cpu;
      work += state.requests;
      release.check(now += 1000);
    }
    return steps.splice(0).join();
  };
}

Deno.test("MemoryRelease trims once, when a process that has grown is idle again", () => {
  const run = start();
  assertEquals(run(60, { rss: 150 }), "");
  assertEquals(run(60, { rss: 400, cpu: 0.5 }), "");
  assertEquals(run(9, { cpu: 0.02 }), "");
  assertEquals(run(2), "collect,trim");
  assertEquals(run(1000), "");
});

Deno.test("MemoryRelease doesn't pause a process that serves clients, however little CPU time they take", () => {
  const run = start();
  assertEquals(run(600, { rss: 400, requests: 1 }), "");
  assertEquals(run(10, { requests: 0 }), "collect");
  assertEquals(run(1, { requests: 1 }), "");
  assertEquals(run(11, { requests: 0 }), "collect,trim");
});

Deno.test("MemoryRelease trims after keys were deleted, but not twice in five minutes", () => {
  const run = start();
  assertEquals(run(20, { rss: 900, external: 800 }), "collect,trim");
  assertEquals(run(280, { external: 10 }), "");
  assertEquals(run(20), "collect,trim");
});

Deno.test("MemoryRelease doesn't pause a process with a large heap", () => {
  const run = start();
  assertEquals(run(60, { rss: 900, heap: 500 }), "");
  assertEquals(run(2, { heap: 30 }), "collect,trim");
});

Deno.test("MemoryRelease trims a busy process only while it grows close to its container's limit", () => {
  const run = start(1000);
  assertEquals(run(60, { rss: 740, requests: 1 }), "");
  assertEquals(run(60, { rss: 800 }), "trim");
  assertEquals(run(60, { rss: 850 }), "");
  assertEquals(run(60, { rss: 870 }), "trim");
});
