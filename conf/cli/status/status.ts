/** `dynomite status`: reports whether the cluster is healthy, what is wrong, and what to do. */
import { array, exactOptional, object, picklist, string } from "valibot";
import { judge } from "../../../core/admin/verdict.ts";
import { capacityBody, topologyBody } from "../../../core/reports/admin_bodies.ts";
import { type StatusBody, statusLevels } from "../../../core/reports/status.ts";
import { say } from "../ring/apply.ts";
import { AdminError, StartingError } from "../shared/admin_client.ts";
import type { Command } from "../shared/command.ts";
import { regionLines } from "./region_lines.ts";

export { examine } from "../../../core/admin/verdict.ts";
export type { Finding } from "../../../core/reports/status.ts";

const level = picklist(statusLevels);
const statusBody = object({
  status: level,
  summary: string(),
  findings: array(object({ level, text: string(), remedy: exactOptional(string()) })),
});

export const status: Command<{ json: true }> = {
  flags: [{ long: "json", doc: "print the result as JSON" }],
  details: "It exits with 0 if the cluster is healthy, 1 if it is degraded, 2 if requests fail, and 3 if the node " +
    "doesn't answer or is waiting to join.",
  async run({ json }, client) {
    let verdict: StatusBody;
    try {
      const topology = await client.getObject("/topology", topologyBody);
      verdict = judge(topology, await client.getObject("/capacity", capacityBody).catch((error: Error) => error));
    } catch (error) {
      if (!(error instanceof AdminError)) throw error;
      verdict = { status: "unknown", summary: "no answer", findings: [{ level: "unknown", text: error.message }] };
      if (error instanceof StartingError) verdict = await client.getObject("/status", statusBody).catch(() => verdict);
    }
    if (json) console.log(JSON.stringify(verdict));
    else {
      const lines = verdict.findings.flatMap(({ text, remedy }) => [`- ${text}`, ...remedy ? [`  ${remedy}`] : []]);
      say([`${verdict.status}: ${verdict.summary}`, ...lines, ...regionLines(verdict)]);
    }
    return statusLevels.indexOf(verdict.status);
  },
};
