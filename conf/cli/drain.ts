/** `dynomite drain`: takes a datacenter out of service, or brings it back. */
import { DRAIN_STEP_MS } from "../../core/admin/drain.ts";
import { drainBody } from "../../core/reports/admin_bodies.ts";
import { say, showWhile } from "./ring/apply.ts";
import { AdminError, StatusError } from "./shared/admin_client.ts";
import type { Command } from "./shared/command.ts";
import { FlagError, textArgument } from "./shared/getopt.ts";
import { showStatus } from "./shared/progress.ts";
import { printable } from "./shared/text_table.ts";

export const drain: Command<{ operands: string[]; to: string; force: true; undo: true }> = {
  operands: ["DATACENTER"],
  flags: [
    {
      long: "to",
      argument: textArgument("a datacenter"),
      doc: "the new home of its keys; by default a rule's first successor, or else the largest datacenter",
    },
    { long: "force", doc: "leave out unreachable datacenters, and don't wait for clients to leave" },
    { long: "undo", doc: "wait until it has caught up, make it ready again, and move its homes back" },
  ],
  details: "Moves the datacenter's homes, makes /readyz fail on its nodes, and waits until its clients have left and " +
    "the others have all its writes. If the command is interrupted, repeat it on any node.",
  timeoutMs: DRAIN_STEP_MS + 7_000,
  async run({ operands, to, force, undo }, client) {
    if (undo && to !== undefined) throw new FlagError("--to can't be used with --undo");
    const query = new URLSearchParams({
      datacenter: operands![0]!,
      ...to !== undefined && { to },
      ...force && { force: "true" },
    });
    await showWhile(client, async () => {
      const { done, lines, waiting } = await client.getObject(`/drain/${undo ? "undo" : "start"}?${query}`, drainBody)
        .catch((error) => {
          const isRefusal = error instanceof StatusError && [400, 409].includes(error.status);
          throw isRefusal ? new AdminError(printable(error.reason)) : error;
        });
      showStatus("");
      if (lines.length > 0) say(lines);
      return done ? undefined : waiting === null ? "" : `waiting: ${waiting}`;
    });
    return 0;
  },
};
