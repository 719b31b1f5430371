/** Expiry times are copied as dates, and this machine skips the keys that have expired. So all clocks must agree. */
import { TransferError } from "../../core/backup/errors.ts";
import { describeOffset } from "../../core/reports/clocks.ts";
import { ServerClock } from "../../core/storage/server_clock.ts";
import { type Clock, SystemClock } from "../../core/system/clock.ts";
import { elementsOf, ErrorReply, type Reply, textOf } from "../../protocols/redis/wire/client/resp.ts";

/** Throws if the server's clock differs from this machine's. `askTime` sends TIME, which a server may refuse. */
export async function checkClock(
  server: string,
  askTime: () => Promise<Reply | undefined>,
  clock: Pick<Clock, "now" | "wall"> = new SystemClock(),
): Promise<void> {
  const [askedAt, reply] = [clock.now(), await askTime()];
  if (reply === undefined || reply instanceof ErrorReply) return;
  const [seconds = NaN, microseconds = NaN] = elementsOf(reply).map((part) => Number(textOf(part)));
  const measured = new ServerClock(clock);
  measured.measured(askedAt, 1000 * seconds + microseconds / 1000);
  if (measured.offsetMs === 0) return;
  throw new TransferError(
    `the clock of ${server} is ${describeOffset(measured.offsetMs)} that of this machine, so keys would expire at ` +
      "the wrong time; synchronize the clocks",
  );
}
