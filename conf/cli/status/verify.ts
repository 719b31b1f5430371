/** `dynomite verify`: has a node compare all replicas in the cluster, and repair them with --repair. */
import { onSignal } from "../../setup/process/early_signals.ts";
import { REGROUPED } from "../../../core/reports/verify_report.ts";
import { type VerifyBody, verifyBody } from "../../../core/reports/admin_bodies.ts";
import { integer } from "../../options/value_types.ts";
import { AdminError } from "../shared/admin_client.ts";
import type { Command } from "../shared/command.ts";
import { amount, count } from "../shared/format.ts";
import { showStatus } from "../shared/progress.ts";
import { type Column, formatTable, printable } from "../shared/text_table.ts";
import { sleep } from "../../../core/system/clock.ts";

const POLL_MS = 500;
const DEFAULT_RATE = 2000;

export const verify: Command<{ repair: true; rate: number; json: true }> = {
  flags: [
    {
      long: "repair",
      doc: "repair the differences. With replication: ordered, the primary's value wins; otherwise the value on " +
        "most replicas",
    },
    {
      long: "rate",
      argument: { shown: "N", type: integer(1, 1_000_000) },
      doc: `keys to compare per second (default: ${DEFAULT_RATE}). Large values count as several keys`,
    },
    { long: "json", doc: "print the result as JSON" },
  ],
  details: "Clients can use the cluster meanwhile. Exits with 0 if all replicas are equal, otherwise with 1.",
  async run({ repair, rate = DEFAULT_RATE, json }, client) {
    const start = () => client.getText(`/verify/${repair ? "repair" : "start"}?rate=${rate}`);
    await start();
    const stop = () => void client.get("/verify/stop").catch(() => {}).then(() => Deno.exit(130));
    const interrupt = onSignal("SIGINT", stop);
    try {
      let body = await client.getObject("/verify", verifyBody);
      while (body.state === "running" || body.problem === REGROUPED) {
        if (body.state !== "running") {
          console.error(`${REGROUPED}; starting again`);
          await start();
        }
        showStatus(describeProgress(body));
        await sleep(POLL_MS);
        body = await client.getObject("/verify", verifyBody);
      }
      showStatus("");
      if (json) console.log(JSON.stringify(body, null, 1));
      else console.log(describeResult(body).join("\n"));
      if (body.state === "stopped") throw new AdminError(`stopped: ${body.problem ?? "by an operator"}`);
      const isEqual = body.different_keys === body.repaired_keys && !body.different_state?.length;
      return isEqual && body.missing_nodes.length === 0 && !body.exposed?.length ? 0 : 1;
    } finally {
      interrupt[Symbol.dispose]();
    }
  },
};

export function describeProgress({ scanned_keys, total_keys, compared_keys, different_keys }: VerifyBody): string {
  const percent = Math.min(99, Math.floor(100 * scanned_keys / Math.max(1, total_keys)));
  return `${percent}%  ${amount(compared_keys, "key")} compared, ${count(different_keys)} differ`;
}

/**
 * ```text
 * 2 of 12,345 keys differ
 *
 * KEY        dc1/rack1  dc1/rack2  dc1/rack3
 * user:1001  A          A          B
 * cart:7     A          A          missing
 * ```
 */
export function describeResult(body: VerifyBody): string[] {
  const { compared_keys: compared, different_keys: different, repaired_keys: repaired, examples } = body;
  const lines = [
    different === 0
      ? `all replicas of ${amount(compared, "key")} are equal`
      : `${count(different)} of ${amount(compared, "key")} ${body.repairs ? "differed" : "differ"}` +
        (body.repairs ? `, ${count(repaired)} ${repaired === 1 ? "was" : "were"} repaired` : ""),
  ];
  if (body.changing_keys > 0) lines.push(`${amount(body.changing_keys, "key")} changed too often to be compared`);
  for (const line of body.different_state ?? []) lines.push(`nodes differ in the ${printable(line)}`);
  lines.push(...(body.exposed ?? []).map(printable));
  for (const { node, datacenter, rack, reason } of body.missing_nodes) {
    lines.push(`not compared: ${node} in ${datacenter}/${rack}: ${reason}`);
  }
  for (const { node, datacenter, rack, count, examples } of body.stray_keys ?? []) {
    const names = printable(examples.map(nameOf).join(", ")) + (count > examples.length ? ", ..." : "");
    lines.push(`${node} in ${datacenter}/${rack} has ${amount(count, "orphaned key")}: ${names}`);
  }
  if (examples.length > 0) {
    lines.push("", ...formatTable(columnsFor(examples), examples));
    if (different > examples.length) lines.push(`and ${count(different - examples.length)} more`);
  }
  return lines;
}

type Example = VerifyBody["examples"][number];

function nameOf({ key, database }: Pick<Example, "key" | "database">): string {
  return database === 0 ? key : `${key} (database ${database})`;
}

/** A column for each rack. Replicas with the same value have the same letter. */
function columnsFor(examples: readonly Example[]): readonly Column<Example>[] {
  const placeOf = ({ datacenter, rack }: Example["copies"][number]) => `${datacenter}/${rack}`;
  const places = [...new Set(examples.flatMap(({ copies }) => copies.map(placeOf)))].sort();
  return [
    { title: "KEY", cell: nameOf },
    ...places.map((place) => ({
      title: place,
      cell({ copies }: Example) {
        const copy = copies.find((copy) => placeOf(copy) === place);
        if (copy === undefined) return "not compared";
        return copy.group === null ? "missing" : String.fromCharCode(65 + copy.group % 26);
      },
    })),
    { title: "", cell: ({ problem }) => problem ?? "" },
  ];
}
