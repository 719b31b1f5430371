/** The node's state: `/readyz` and `/safe_to_stop` for programs, `/state` for operators. */
import { type NodeState, stateByPath } from "../node_state.ts";
import type { AdminNode } from "./admin_node.ts";
import { badValue, OK, text } from "./responses.ts";

/** `/readyz` and `/safe_to_stop`: status 200 if there is no problem, else 503 and the problem. */
export function showCheck(problem: string | undefined): Response {
  return problem === undefined ? text(OK) : text(`${problem}\n`, 503);
}

/** `/state/get_state` */
export function showState(state: NodeState): Response {
  return text(`State: ${state}\n`);
}

/** `/state/<name>` */
export function setState(node: Pick<AdminNode, "setState">, name: string): Response {
  if (!Object.hasOwn(stateByPath, name)) {
    return badValue("state", name, `one of ${Object.keys(stateByPath).join(", ")}`);
  }
  const problem = node.setState(stateByPath[name]!);
  return problem === undefined ? text(OK) : text(`${problem}\n`, 409);
}
