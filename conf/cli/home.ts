/** `dynomite home` and `dynomite merge`: set, change, remove or list the rules that say where keys are written. */
import type { GenericSchema, InferOutput } from "valibot";
import { CHANGE_MS } from "../../core/admin/homes.ts";
import { homeChangeBody, homesBody } from "../../core/reports/admin_bodies.ts";
import { integer } from "../options/value_types.ts";
import { type AdminClient, AdminError, StatusError } from "./shared/admin_client.ts";
import type { Command } from "./shared/command.ts";
import { FlagError, type FlagRow, refuseFlags, textArgument } from "./shared/getopt.ts";
import { printable } from "./shared/text_table.ts";

interface Flags {
  operands: string[];
  prefix: string;
  db: number;
  all: true;
  from: string;
  then: string;
  only: true;
  with: string;
  everywhere: true;
  undo: true;
  force: true;
  list: true;
  json: true;
}

const changeFlags: readonly FlagRow[] = [
  { long: "prefix", argument: textArgument("a prefix"), doc: "instead of PREFIX, if it begins with - or ends with *" },
  {
    long: "db",
    argument: { shown: "N", type: integer(0, 1023) },
    doc: "the keys of a database, instead of a prefix",
  },
  { long: "all", doc: "all keys that have no other rule" },
  { long: "everywhere", doc: "store the keys in all datacenters, in place of --only" },
  { long: "undo", doc: "remove the rule" },
  { long: "force", doc: "leave out unreachable datacenters, and the writes that they haven't sent yet" },
];
const homeFlags: readonly FlagRow[] = [
  { long: "from", argument: textArgument("a datacenter"), doc: "all rules whose home is this datacenter" },
  {
    long: "then",
    argument: textArgument("two datacenters, such as us,ap, or none"),
    doc: "the two datacenters that take over if the home is lost, or none",
  },
  { long: "only", doc: "store the keys only in the datacenters that the command names" },
  { long: "with", argument: textArgument("datacenters, such as uk,de"), doc: "other datacenters for --only" },
];

export const home: Command<Flags> = commandFor("set");
export const merge: Command<Flags> = commandFor("merge");

function commandFor(action: "set" | "merge"): Command<Flags> {
  const namesHome = ({ undo }: Partial<Flags>) => action === "set" && !undo;
  const flags = [...changeFlags, ...action === "set" ? homeFlags : []];
  return {
    operandsWith: (given) =>
      given.list ? [] : [...keyFlagsIn(given) > 0 ? [] : ["PREFIX"], ...namesHome(given) ? ["DATACENTER"] : []],
    flags: [
      ...flags,
      { long: "list", doc: "print the rules, and change none" },
      { long: "json", doc: "print the result as JSON" },
    ],
    details: "home and merge share their rules. The longest prefix wins, then the database, then --all. Clients can " +
      "use the cluster meanwhile. If the command is interrupted, the change continues.",
    timeoutMs: CHANGE_MS + 7_000,
    async run(given, client) {
      const print = (body: unknown, lines: readonly string[]) =>
        console.log(given.json ? JSON.stringify(body) : lines.map(printable).join("\n"));
      if (given.list) {
        refuseFlags(given, flags, "can't be used with --list");
        const body = await ask(client, "/homes", homesBody);
        print(body, body.rules.length === 0 ? ["no keys have a home"] : body.rules.map(({ text }) => text));
      } else {
        const placing = flags.filter(({ long }) => ["then", "only", "with", "everywhere"].includes(long));
        if (given.undo) refuseFlags(given, placing, "can't be used with --undo");
        if (given.only && given.everywhere) throw new FlagError("--only can't be used with --everywhere");
        if (given.with !== undefined && !given.only) throw new FlagError("--with needs --only");
        const query = queryOf(given);
        if (namesHome(given)) query.set("datacenter", given.operands!.at(-1)!);
        const body = await ask(client, `/homes/${given.undo ? "remove" : action}?${query}`, homeChangeBody);
        print(body, body.lines);
      }
      return 0;
    },
  };
}

function keyFlagsIn({ prefix, db, all, from }: Partial<Flags>): number {
  return [prefix, db, all, from].filter((flag) => flag !== undefined).length;
}

function queryOf(given: Partial<Flags>): URLSearchParams {
  const { operands = [], db, all, from, then, force, prefix = operands[0]! } = given;
  if (keyFlagsIn(given) > 1) {
    throw new FlagError(
      `expected only one of --prefix, --db${from === undefined ? " and --all" : ", --all and --from"}`,
    );
  }
  if (keyFlagsIn(given) === 0 && prefix.endsWith("*")) {
    const instead = /^\*+$/.test(prefix) ? "use --all" : "leave out the *";
    throw new FlagError(
      `${JSON.stringify(prefix)}: expected a prefix, not a pattern; ${instead}, or use --prefix if the keys contain it`,
    );
  }
  return new URLSearchParams({
    ...then !== undefined && { then },
    ...given.only && { only: given.with ?? "" },
    ...given.everywhere && { everywhere: "" },
    ...from !== undefined ? { from } : all ? { all: "" } : db === undefined ? { prefix } : { db: String(db) },
    ...force && { force: "true" },
  });
}

/** A refusal is shown in the node's own words. */
async function ask<S extends GenericSchema>(client: AdminClient, path: string, schema: S): Promise<InferOutput<S>> {
  try {
    return await client.getObject(path, schema);
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    throw [400, 409].includes(error.status) ? new AdminError(printable(error.reason)) : error;
  }
}
