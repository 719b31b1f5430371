/** `dynomite keep-together`: moves a group of keys to one shard, undoes that, or lists the groups. */
import { groupsBody } from "../../../core/reports/admin_bodies.ts";
import { describeAdvice, describeGroup, type GroupName } from "../../../core/contracts/key_groups.ts";
import { describeGroupStatus } from "../../../core/reports/grouping_report.ts";
import { sleep } from "../../../core/system/clock.ts";
import { integer } from "../../options/value_types.ts";
import { type AdminClient, AdminError } from "../shared/admin_client.ts";
import type { Command } from "../shared/command.ts";
import { FlagError } from "../shared/getopt.ts";
import { printable } from "../shared/text_table.ts";

const POLL_MS = 250;
const states = {
  together: "are on one shard",
  gathering: "are moving to one shard",
  spreading: "are being spread again",
};

export const keepTogether: Command<{ operands: [string]; db: number; undo: true; list: true }> = {
  operands: ["PREFIX"],
  insteadOfOperands: ["db", "list"],
  flags: [
    {
      long: "db",
      argument: { shown: "N", type: integer(0, 1023) },
      doc: "the keys of a database, instead of a prefix",
    },
    { long: "undo", doc: "spread the keys over the nodes again, or cancel their move" },
    { long: "list", doc: "print which keys are kept together, and which would benefit from it" },
  ],
  details: "The keys move while clients use the cluster. If the command is interrupted, the move continues.",
  async run({ operands, db, undo, list }, client) {
    if (list && (undo || db !== undefined)) throw new FlagError("--list: expected neither --db nor --undo");
    await (list ? printGroups(client) : change(client, db ?? operands![0], !undo));
    return 0;
  },
};

async function printGroups(client: AdminClient): Promise<void> {
  const { groups, advice, automatic } = await client.getObject("/keep_together", groupsBody);
  if (groups.length === 0 && !automatic?.groups.length) console.log("no keys are kept together");
  for (const { name, state } of groups) console.log(printable(`${describeGroup(name)} ${states[state]}`));
  for (const group of automatic?.groups ?? []) console.log(printable(describeGroupStatus(group)));
  for (const refusal of automatic?.refusals ?? []) console.log(printable(refusal));
  for (const one of advice) console.log(printable(describeAdvice(one)));
}

async function change(client: AdminClient, name: GroupName, isTogether: boolean): Promise<void> {
  const keys = printable(describeGroup(name));
  const read = async () => {
    const { groups, obstacle, automatic } = await client.getObject("/keep_together", groupsBody);
    return { state: groups.find((group) => group.name === name)?.state, obstacle, automatic };
  };
  const before = isTogether ? undefined : await read();
  if (before !== undefined && before.state === undefined) {
    const hint = before.automatic?.groups.length
      ? " by a rule; auto_keep_together: false dissolves automatic groups"
      : "";
    return console.log(`${keys} aren't kept together${hint}`);
  }
  const query = new URLSearchParams({ [typeof name === "number" ? "db" : "prefix"]: String(name) });
  await client.getText(`/keep_together/${isTogether ? "add" : "remove"}?${query}`);
  const [moving, done] = isTogether ? ["gathering", "together"] as const : ["spreading", undefined] as const;
  for (let shown;; await sleep(POLL_MS)) {
    const { state, obstacle } = await read();
    if (state === done) return console.log(`${keys} ${isTogether ? states.together : "are spread over the nodes"}`);
    if (state !== moving) throw new AdminError(`the move of ${keys} was cancelled`);
    const line = obstacle === null ? `${keys} ${states[moving]}` : printable(obstacle);
    if (line !== shown) console.log(shown = line);
  }
}
