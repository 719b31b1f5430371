import { assertEquals } from "@std/assert";
import { Transfers } from "../../../../../conf/tools/torture/transfers.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";

Deno.test("Transfers finds half, repeated, missing and premature transfers", async () => {
  const transfers = new Transfers(() => 5_000);
  for (const outcome of ["acknowledged", "unknown"] as const) {
    await transfers.run(new SeededRandom(1), () => Promise.resolve(outcome));
  }
  const cases = [
    [["0:-7,", "0:7,"], 9_000, undefined],
    [["0:-7,1:2,", "0:7,1:-2,"], 4_000, undefined],
    [[], 6_000, undefined],
    [["0:-7,"], 5_000, "the accounts add up to -7, not 0"],
    [["0:-7,0:-7,", "0:7,0:7,"], 5_000, "transfer 0 has 4 bookings"],
    [[], 6_001, "transfer 0 is missing, but was acknowledged 1001 ms earlier"],
    [["1:-2,", "1:2,"], 3_999, "it has transfer 1, sent 1001 ms later"],
  ] as const;
  for (const [accounts, time, problem] of cases) assertEquals(transfers.findProblem(accounts, time), problem);
});
