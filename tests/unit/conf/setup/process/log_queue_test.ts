import { assertEquals } from "@std/assert";
import { LogQueue } from "../../../../../conf/setup/process/log_queue.ts";
import { decode } from "../../../../../core/lib/bytes.ts";
import { SimClock } from "../../../../support/sim_clock.ts";

function setUp() {
  const clock = new SimClock();
  const file = {
    text: "",
    room: Infinity,
    unblocked: Promise.resolve(),
    write: (bytes: Uint8Array): Promise<number> => file.unblocked.then(() => file.writeSync(bytes)),
    writeSync(bytes: Uint8Array): number {
      const count = Math.min(bytes.length, file.room);
      if (count === 0) throw new Error("full");
      file.room -= count;
      file.text += decode(bytes, 0, count);
      return count;
    },
  };
  return { clock, file, queue: new LogQueue(file, clock, (count) => `lost ${count}\n`) };
}

Deno.test("LogQueue keeps 1 MB for a blocked file, and reports the rest as lost", async () => {
  const { clock, file, queue } = setUp();
  const { promise, resolve } = Promise.withResolvers<void>();
  file.unblocked = promise;
  queue.add("first\n");
  await clock.run(1000);
  const line = "\n".padStart(1024);
  for (let i = 0; i < 1030; i++) queue.add(line);
  queue.flushAtExit();
  assertEquals(file.text, "");
  resolve();
  await queue.flush();
  assertEquals(file.text, `first\nlost 6\n${line.repeat(1024)}`);
});

Deno.test("LogQueue counts a partly written line as lost, and ends it", async () => {
  const { file, queue } = setUp();
  file.room = 6;
  for (const line of ["one\n", "two\n", "three\n"]) queue.add(line);
  await queue.flush();
  file.room = Infinity;
  queue.add("four\n");
  await queue.flush();
  assertEquals(file.text, "one\ntw\nlost 2\nfour\n");
});

Deno.test("LogQueue shows the progress of a start that blocks the event loop", async () => {
  const { clock, file, queue } = setUp();
  queue.isStarting = true;
  queue.add("start\n");
  await queue.flush();
  queue.add("10 %\n");
  clock.spend(1000);
  queue.add("20 %\n");
  assertEquals(file.text, "start\n10 %\n20 %\n");
});
