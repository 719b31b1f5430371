/** Expiry times are copied as dates, and this machine skips the keys that have expired. So all clocks must agree. */
import { TransferError } from "../../core/backup/errors.ts";
import { describeOffset } from "../../core/reports/clocks.ts";
import { ServerClock } from "../../core/storage/server_clock.ts";
import { type Clock, SystemClock } from "../../core/system/clock.ts";
import { elementsOf, ErrorReply, type Reply, textOf } from "../../protocols/redis/wire/client/resp.ts";

type Clocks = Pick<Clock, "now" | "wall">;

/** Throws if the server's clock differs from this machine's. `askTime` sends TIME, which a server may refuse. */
export function checkClock(server: string, askTime: () => Promise<Reply | undefined>, clock?: Clocks): Promise<void> {
  const askMs = async () => {
    const reply = await askTime();
    if (reply === undefined || reply instanceof ErrorReply) return NaN;
    const [seconds = NaN, microseconds = NaN] = elementsOf(reply).map((part) => Number(textOf(part)));
    return 1000 * seconds + microseconds / 1000;
  };
  return checkTime(server, askMs, 0, clock);
}
/** Like `checkClock`. `askMs` returns the server's Unix ms, which may be `lagMs` behind, or NaN. */
export async function checkTime(
  server: string,
  askMs: () => Promise<number>,
  lagMs: number,
  clock: Clocks = new SystemClock(),
): Promise<void> {
  const measured = new ServerClock(clock);
  measured.measured(clock.now(), await askMs(), lagMs);
  if (measured.offsetMs === 0) return;
  throw new TransferError(
    `the clock of ${server} is ${describeOffset(measured.offsetMs)} that of this machine, so keys would expire at ` +
      "the wrong time; synchronize the clocks",
  );
}
