/** `dynomite describe`: the ring as one node sees it, or the nodes that hold a key. */
import {
  type OwnerBody,
  ownerBody,
  type RingNode,
  type TopologyBody,
  topologyBody,
} from "../../../core/reports/admin_bodies.ts";
import { textArgument } from "../shared/getopt.ts";
import { wrap } from "../../options/wrap.ts";
import type { Command } from "../shared/command.ts";
import { amount, count, countStates, nodeName } from "../shared/format.ts";
import { describeLag, describePrimaries } from "../shared/replicas.ts";
import { type Column, formatTable, printable } from "../shared/text_table.ts";

const TEXT_WIDTH = 100;
const MAX_SHOWN_TOKENS = 4;
const QUERIED = "<- queried node";

export const describe: Command<{ key: string; base64: true; json: true }> = {
  flags: [
    {
      short: "k",
      long: "key",
      argument: textArgument("a key"),
      doc: "print the nodes that hold this key",
    },
    { long: "base64", doc: "the key is given in base64, for binary keys" },
    { long: "json", doc: "print the response of the node as JSON" },
  ],
  async run({ key, base64, json }, client) {
    const query = new URLSearchParams({ key: key ?? "", ...base64 ? { encoding: "base64" } : {} });
    const path = key === undefined ? "/topology" : `/owner?${query}`;
    if (json) console.log((await client.getText(path)).trimEnd());
    else if (key === undefined) console.log(describeRing(await client.getObject(path, topologyBody)).join("\n"));
    else console.log(describeOwners(await client.getObject(path, ownerBody)).join("\n"));
    return 0;
  },
};

/**
 * ```text
 * dc1
 *   rack1
 *     10.0.1.1:8101  NORMAL  owns  50.00 %  token 0           <- queried node
 *     10.0.1.2:8101  DOWN    owns  50.00 %  token 2147483648  missed 12 writes; connection refused
 * ```
 */
export function describeRing(ring: TopologyBody): string[] {
  const racks = ring.datacenters.flatMap(({ racks }) => racks);
  const nodes = racks.flatMap(({ nodes }) => nodes);
  // Formatted as one table, so that the columns of all racks are aligned.
  const lines = formatTable(ringColumns, nodes).slice(1);
  const text = [
    `${amount(ring.datacenters.length, "datacenter")}, ${amount(racks.length, "rack")}, ` +
    `${amount(nodes.length, "node")}: ${countStates(nodes)}`,
    `hash: ${printable(ring.hash)}, hash tag: ${ring.hash_tag === null ? "none" : printable(ring.hash_tag)}, ` +
    `topology version: ${ring.version}`,
    ...nodes.length > 1 ? [`replication: ${describePrimaries(ring)}`] : [],
    ...ring.notices.length > 0 ? ["", ...ring.notices.map(({ text }) => printable(text))] : [],
  ];
  let next = 0;
  for (const { name, racks } of ring.datacenters) {
    text.push("", printable(name));
    for (const rack of racks) {
      text.push(`  ${printable(rack.name)}`);
      for (const _ of rack.nodes) text.push(`    ${lines[next++]}`);
    }
  }
  return text;
}

const ringColumns: readonly Column<RingNode>[] = [
  { title: "", cell: nodeName },
  { title: "", cell: ({ state }) => state },
  { title: "", cell: ({ ownership_percent }) => `owns ${ownership_percent.toFixed(2).padStart(6)}%` },
  { title: "", cell: ({ tokens }) => describeTokens(tokens) },
  { title: "", cell: describeMetadata },
];

function describeMetadata({ self, problem, missed_writes: missed, replicas, worker }: RingNode): string {
  const lag = replicas === null ? "" : describeLag(replicas);
  const metadata = [
    ...replicas?.primaries ? [`primary of ${amount(replicas.primaries, "shard")}`] : [],
    ...missed > 0 ? [`missed ${amount(missed, "write")}`] : [],
    ...lag === "" ? [] : [lag],
    ...problem === null ? [] : [problem],
  ];
  return [
    ...worker ? [`worker ${worker}`] : [],
    ...self ? [QUERIED] : [],
    ...metadata.length > 0 ? [metadata.join("; ")] : [],
  ].join("  ");
}

function describeTokens(tokens: readonly string[]): string {
  if (tokens.length === 0) return "no tokens";
  const shown = tokens.slice(0, MAX_SHOWN_TOKENS).join(", ");
  if (tokens.length <= MAX_SHOWN_TOKENS) return `${tokens.length === 1 ? "token" : "tokens"} ${shown}`;
  return `tokens ${shown} and ${count(tokens.length - MAX_SHOWN_TOKENS)} more`;
}

type Owner = OwnerBody["owners"][number];

/** The replicas of a key, the order in which reads use them, and the explanation of the node. */
export function describeOwners(answer: OwnerBody): string[] {
  const { key, hashed, token, owners, reads, read_problem, write_problem, where, remedy, why } = answer;
  const tag = hashed === null ? "" : ` (from the hash tag ${JSON.stringify(hashed)})`;
  return [
    `key ${JSON.stringify(key)} has the token ${token}${tag}`,
    ...where === undefined ? [] : wrap(printable(where), TEXT_WIDTH),
    "",
    ...formatTable(ownerColumns, owners),
    "",
    ...wrap(
      printable(
        read_problem === null
          ? `Reads use, in this order: ${readOrder(reads, owners).map(nodeName).join(", ")}.`
          : `Reads fail: ${read_problem}.`,
      ),
      TEXT_WIDTH,
    ),
    ...write_problem === null ? [] : wrap(printable(`Writes fail: ${write_problem}.`), TEXT_WIDTH),
    // A command stays on one line, so that it can be pasted.
    ...remedy === undefined ? [] : [printable(remedy)],
    ...wrap(printable(why), TEXT_WIDTH),
  ];
}

/** The owners in the order of their names in `reads`. Nodes on one host share a name: those that are up come first. */
function readOrder(reads: readonly string[], owners: readonly Owner[]): Owner[] {
  const remaining = [...owners].sort((a, b) => Number(a.state === "DOWN") - Number(b.state === "DOWN"));
  return reads.flatMap((name) => {
    const index = remaining.findIndex((owner) => owner.name === name);
    return index < 0 ? [] : remaining.splice(index, 1);
  });
}

const ownerColumns: readonly Column<Owner>[] = [
  { title: "DATACENTER", cell: ({ datacenter }) => datacenter },
  { title: "RACK", cell: ({ rack }) => rack },
  { title: "NODE", cell: nodeName },
  { title: "TOKEN", cell: ({ token }) => token, alignRight: true },
  { title: "STATE", cell: ({ state }) => state },
  {
    title: "",
    cell: ({ self, primary }) => [...primary ? ["primary"] : [], ...self ? [QUERIED] : []].join("  "),
  },
];
