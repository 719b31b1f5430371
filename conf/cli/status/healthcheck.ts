/** `dynomite healthcheck`: for containers, whose images have no shell or curl, and for scripts. */
import { sleep } from "../../../core/system/clock.ts";
import { integer } from "../../options/value_types.ts";
import { FlagError, numberArgument } from "../shared/getopt.ts";
import { AdminError } from "../shared/admin_client.ts";
import type { Command } from "../shared/command.ts";

export const healthcheck: Command<{ live: true; safeToStop: true; wait: number }> = {
  flags: [
    { long: "live", doc: "check only that the process responds (/healthz instead of /readyz)" },
    {
      long: "safe-to-stop",
      doc: "check that the other nodes can serve all keys without this one (/safe_to_stop)",
    },
    { long: "wait", argument: numberArgument(integer(1, 86_400)), doc: "repeat a failed check for up to N seconds" },
  ],
  async run({ live, safeToStop, wait = 0 }, client) {
    if (live && safeToStop) throw new FlagError("expected --live or --safe-to-stop, got both");
    const [path, state] = live
      ? ["/healthz", "alive"]
      : safeToStop
      ? ["/safe_to_stop", "safe to stop"]
      : ["/readyz", "ready"];
    const passes = () => client.get(path).then(({ status }) => status === 200, () => false);
    for (const end = performance.now() + 1000 * wait; performance.now() < end && !await passes();) await sleep(250);
    const { status, body } = await client.get(path);
    if (status !== 200) {
      throw new AdminError(`${client.name} is not ${state}: ${body.trim().split("\n")[0]} (status ${status})`);
    }
    console.log(`${client.name} is ${state}`);
    return 0;
  },
};
