/** `/verify`: compares the copies of all keys, for `dynomite verify`. */
import type { VerifyBody } from "../admin_bodies.ts";
import { decode, encodeLatin1 } from "../lib/bytes.ts";
import { addressOf } from "../system/transport.ts";
import type { VerifyReport } from "../verify_report.ts";
import type { AdminNode, Topology } from "./admin_node.ts";
import { badValue, json, OK, text } from "./responses.ts";

type VerifyingNode = Pick<AdminNode, "verifier" | "topology">;

const KEYS_PER_SECOND = 2000;
const KEYS_PER_SECOND_MAX = 1_000_000;

/** `/verify` */
export function showVerification({ verifier, topology }: VerifyingNode): Response {
  const { report } = verifier;
  return report === undefined ? text("no copies were compared yet\n", 409) : json(describeReport(report, topology));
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
    examples: report.examples.map(({ database, key, copies, problem }) => ({
      database,
      key: decode(encodeLatin1(key)),
      copies: copies.map(({ node, group }) => ({ ...placeOf(node), group: group ?? null })),
      problem: problem ?? null,
    })),
  };
}

/** `/verify/<start|repair|stop>?rate=N` */
export function orderVerification({ verifier }: VerifyingNode, order: string, query: URLSearchParams): Response {
  if (order === "stop") {
    verifier.stop();
    return text(OK);
  }
  if (order !== "start" && order !== "repair") return badValue("order", order, "one of start, repair, stop");
  const rate = query.get("rate") ?? String(KEYS_PER_SECOND);
  const keysPerSecond = Number(rate);
  if (!/^\d+$/.test(rate) || keysPerSecond < 1 || keysPerSecond > KEYS_PER_SECOND_MAX) {
    return badValue("rate", rate, `an integer from 1 to ${KEYS_PER_SECOND_MAX}`);
  }
  const problem = verifier.start({ repairs: order === "repair", keysPerSecond });
  return problem === undefined ? text(OK) : text(`${problem}\n`, 409);
}
