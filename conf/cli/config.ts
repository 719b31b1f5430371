/** `dynomite config`: shows the options of a node with their sources, and sets and resets those of the cluster. */
import { amount } from "../../core/lib/amounts.ts";
import {
  type ConfigBody,
  configBody,
  configChangeBody,
  type RotationBody,
  topologyBody,
} from "../../core/reports/admin_bodies.ts";
import { fieldOfSetting, findField, type SettableField } from "../options/cluster_options.ts";
import { options as optionTable } from "../options/schema.ts";
import { suggest } from "../options/suggest.ts";
import { type AdminClient, AdminError } from "./shared/admin_client.ts";
import type { CommonArguments } from "./shared/arguments.ts";
import type { Command } from "./shared/command.ts";
import { FlagError } from "./shared/getopt.ts";
import { type Column, formatTable } from "./shared/text_table.ts";

type Row = ConfigBody["options"][number];

const columns: readonly Column<Row>[] = [
  { title: "OPTION", cell: ({ name }) => name },
  {
    title: "VALUE",
    cell: ({ value, next }) => `${value || "-"}${next === undefined ? "" : ` (${next || "-"} after a restart)`}`,
  },
  { title: "SCOPE", cell: ({ scope }) => scope },
  { title: "SOURCE", cell: ({ source }) => source },
];

/**
 * A number without a unit that is below `min` was probably meant in a larger unit, and would harm the whole cluster at
 * once. 0 isn't: it turns the option off. `units` are the likely ones.
 */
const bareNumbers: Readonly<Partial<Record<SettableField, { min: number; unit: string; units: readonly string[] }>>> = {
  timeoutMs: { min: 100, unit: "ms", units: ["s", "ms"] },
  clientIdleTimeoutMs: { min: 1_000, unit: "ms", units: ["s", "ms"] },
  forgetAfterMs: { min: 60_000, unit: "ms", units: ["s", "ms"] },
  maxMemoryBytes: { min: 1024 ** 2, unit: "bytes", units: ["gb", "mb", "kb"] },
};

/** A change waits for its turn, and for nodes that have just failed. */
export const CHANGE_TIMEOUT_MS = 20_000;
export const forceFlag = {
  long: "force",
  doc: "make the change even if most nodes of the datacenter are down",
} as const;

export const config: Command<CommonArguments & { json: true; changed: true; force: true }> = {
  subcommands: { get: ["NAME"], set: ["NAME=VALUE"], reset: ["NAME"] },
  timeoutMs: CHANGE_TIMEOUT_MS,
  flags: [
    { long: "changed", doc: "omit the options that have their default value" },
    forceFlag,
    { long: "json", doc: "print the options as JSON" },
  ],
  details: "set also accepts parameters of Redis, such as notify-keyspace-events. " +
    "reset returns each node to its configuration. Both exit with 1 if a node that is up doesn't confirm the change.",
  async run({ operands: [action, operand = ""] = [], json, changed, force }, client) {
    const [, written = "", value] = /^([^=]*)(?:=(.*))?$/s.exec(operand)!;
    if ((action === "set") !== (value !== undefined) || (action && !written)) {
      throw new FlagError(`expected ${action} ${action === "set" ? "NAME=VALUE" : "NAME"}`);
    }
    const name = written.toLowerCase();
    const field = findField(name) ?? fieldOfSetting(name);
    const listed = field === undefined ? name : optionTable[field].key;
    const bare = bareNumbers[field as SettableField];
    if (bare !== undefined && /^\d+$/.test(value ?? "") && Number(value) > 0 && Number(value) < bare.min) {
      const examples = bare.units.map((unit) => value + unit).join(" or ");
      throw new FlagError(`${name}: ${value} would mean ${value} ${bare.unit}; expected a unit, as in ${examples}`);
    }
    const isChange = action === "set" || action === "reset";
    const code = isChange ? await change(client, name, value, force, json ? console.error : console.log) : 0;
    const { options } = await client.getObject("/config", configBody);
    const rows = options.filter((row) => action ? row.name === listed : !changed || row.source !== "default");
    if (action === "get" && rows.length === 0) {
      const near = suggest(name, options.map((row) => row.name));
      throw new AdminError(`${name}: unknown option${near === undefined ? "" : `; did you mean ${near}?`}`);
    }
    if (json) console.log(JSON.stringify(rows));
    else if (action === "reset" && rows.every(({ source }) => source === "server")) {
      console.log("each datastore keeps its current value until it restarts");
    } else {
      const { notices } = await client.getObject("/topology", topologyBody);
      const differences = notices.filter(({ state, text }) =>
        state === "different" && (!action || text.includes(` ${listed}:`))
      );
      console.log([...formatTable(columns, rows), ...differences.map(({ text }) => text)].join("\n"));
    }
    return code;
  },
};

async function change(
  client: AdminClient,
  name: string,
  value: string | undefined,
  force: true | undefined,
  print: (line: string) => void,
): Promise<number> {
  const query = String(new URLSearchParams({ ...value !== undefined && { value }, ...force && { force: "" } }));
  const path = `/config/${value === undefined ? "reset" : "set"}/${encodeURIComponent(name)}${query && `?${query}`}`;
  const body = await client.getObject(path, configChangeBody);
  for (const line of describeOutcome(name, body)) print(line);
  if (body.needs_restart) print("it takes effect when a node restarts; restart them one at a time");
  return body.unconfirmed.length === 0 ? 0 : 1;
}

export function describeOutcome(what: string, { changed, down, unconfirmed }: RotationBody): readonly string[] {
  return [
    `${what} has changed at ${amount(changed.length, "node")}`,
    ...down.map((node) => `${node} is down or unreachable, and gets it when it returns`),
    ...unconfirmed.map((node) => `${node} hasn't confirmed it; check with dynomite status`),
  ];
}
