/** `/verify`: compares all keys across their replicas, for `dynomite verify`. */
import type { VerifyBody } from "../reports/admin_bodies.ts";
import { decode, encodeLatin1 } from "../lib/bytes.ts";
import { addressOf } from "../system/transport.ts";
import type { VerifyReport } from "../reports/verify_report.ts";
import type { AdminNode, Topology } from "./admin_node.ts";
import { badValue, json, OK, okUnless, parseInteger, text } from "./responses.ts";
import { amount } from "../lib/amounts.ts";

type VerifyingNode = Pick<AdminNode, "verifier" | "topology">;

const KEYS_PER_SECOND = 2000;
const KEYS_PER_SECOND_MAX = 1_000_000;

/** `/verify` */
export function showVerification({ verifier, topology }: VerifyingNode): Response {
  const { report } = verifier;
  return report === undefined
    ? text("no verification has been started yet\n", 409)
    : json(describeReport(report, topology));
}

function describeReport(report: VerifyReport, { nodes }: Topology): VerifyBody {
  const placeOf = (index: number) => {
    const node = nodes[index]!;
    return { datacenter: node.datacenter, rack: node.rack, node: addressOf(node) };
  };
  return {
    state: report.state,
    problem: report.problem ?? null,
    repairs: report.repairs,
    total_keys: report.totalKeys,
    scanned_keys: report.scannedKeys,
    compared_keys: report.comparedKeys,
    different_keys: report.differentKeys,
    repaired_keys: report.repairedKeys,
    changing_keys: report.changingKeys,
    missing_nodes: [...report.missingNodes].map(([node, reason]) => ({ ...placeOf(node), reason })),
    stray_keys: [...report.orphans].map(([node, { count, examples }]) => ({
      ...placeOf(node),
      count,
      examples: examples.map(({ database, key }) => ({ database, key: decode(encodeLatin1(key)) })),
    })),
    different_state: [...report.differentState],
    exposed: [
      ...[...report.barredKeys].map(([node, count]) =>
        `${placeOf(node).node} in ${placeOf(node).datacenter} has ${amount(count, "key")} that it may not store`
      ),
      ...report.exposed,
    ],
    examples: report.examples.map(({ database, key, copies, problem }) => ({
      database,
      key: decode(encodeLatin1(key)),
      copies: copies.map(({ node, group }) => ({ ...placeOf(node), group: group ?? null })),
      problem: problem ?? null,
    })),
  };
}

/** `/verify/<start|repair|stop>?rate=N` */
export function controlVerification({ verifier }: VerifyingNode, action: string, query: URLSearchParams): Response {
  if (action === "stop") {
    verifier.stop();
    return text(OK);
  }
  if (action !== "start" && action !== "repair") return badValue("action", action, "one of start, repair, stop");
  const keysPerSecond = parseInteger("rate", query.get("rate") ?? `${KEYS_PER_SECOND}`, 1, KEYS_PER_SECOND_MAX);
  if (keysPerSecond instanceof Response) return keysPerSecond;
  return okUnless(verifier.start({ repairs: action === "repair", keysPerSecond }), 409);
}
