import { assertRejects } from "@std/assert";
import { checkClock } from "../../../../conf/transfer/clocks.ts";
import { TransferError } from "../../../../core/backup/errors.ts";
import { encode } from "../../../../core/lib/bytes.ts";
import { SimClock } from "../../../support/sim_clock.ts";

Deno.test("checkClock() refuses a server whose clock is wrong, but not one that answers late or refuses TIME", async () => {
  const clock = new SimClock();
  const check = (aheadMs: number, delayMs = 0) =>
    checkClock("source:6379", () => {
      const reply = [encode(`${(clock.wall() + aheadMs) / 1000}`), encode("0")];
      clock.advance(delayMs);
      return Promise.resolve(reply);
    }, clock);
  await assertRejects(() => check(5_000), TransferError, "the clock of source:6379 is 5.0 s ahead of that of this");
  await assertRejects(() => check(-5_000), TransferError, "5.0 s behind");
  await check(1_000);
  await check(0, 60_000);
  await checkClock("source:6379", () => Promise.resolve(undefined), clock);
});
