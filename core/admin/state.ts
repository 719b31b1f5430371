/** `/state`: operators read and set the node's state. */
import { type NodeState, stateByPath } from "../contracts/node_state.ts";
import type { AdminNode } from "./admin_node.ts";
import { badValue, okUnless, text } from "./responses.ts";

/** `/state/get_state` */
export function showState(state: NodeState): Response {
  return text(`State: ${state}\n`);
}

/** `/state/<name>` */
export function setState(node: { readonly states: Pick<AdminNode["states"], "set"> }, name: string): Response {
  if (!Object.hasOwn(stateByPath, name)) {
    return badValue("state", name, `one of ${Object.keys(stateByPath).join(", ")}`);
  }
  return okUnless(node.states.set(stateByPath[name]!), 409);
}
