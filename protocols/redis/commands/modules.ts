/** The commands of the modules that come with Redis 8. The embedded engine has none of them. */
import { isEmbedded } from "../../../core/contracts/datastore.ts";
import type { NodeView } from "../../../core/frontend/node_view.ts";

export const OF_MODULES =
  /^((json|bf|cf|cms|topk|tdigest|ts|ft)\.|v(add|card|dim|emb|[gs]etattr|info|ismember|links|randmember|range|rem|sim)$)/i;
export const MODULE_ADVICE = "it works with Redis 8 as the datastore";

export function lacksModuleOf(name: string, { dataStore }: NodeView): boolean {
  return isEmbedded(dataStore) && OF_MODULES.test(name);
}
