/** `dynomite finish-upgrade`: raises the cluster version although nodes hold the upgrade. */
import type { Command } from "./shared/command.ts";

export const finishUpgrade: Command = {
  flags: [],
  details: "All nodes must be up, and run the new release. Afterwards, no node can return to the previous one.",
  async run(_, client) {
    console.log((await client.getText("/upgrade/finish")).trim());
    return 0;
  },
};
