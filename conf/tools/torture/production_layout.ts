/** The cluster of the production checklist, with the faults of join_layout.ts. */
import { createChecklist, HOST_NAME } from "./checklist.ts";
import { commonFlags, joinLayout, levelFlags } from "./join_layout.ts";
import type { Layout, LayoutOptions } from "./layout.ts";
import { peerAddressOf } from "./ports.ts";

export async function productionLayout(options: LayoutOptions): Promise<Layout> {
  const [layout, checklist] = [joinLayout(options), await createChecklist()];
  const { summary, startOrder, copies } = layout;
  /** The founders join in any order, so each names the rack that the schedule of faults expects. */
  const founders = new Set(startOrder.slice(0, copies).flat());
  return {
    ...layout,
    summary: `${summary}, TLS and a restricted user`,
    host: HOST_NAME,
    checklist,
    startOrder: [[...founders], ...startOrder.slice(copies)],
    configure: (node, members) => [
      ...commonFlags(node, options),
      ...levelFlags(options),
      ...checklist.install(node.files.disk, node.ports),
      ...founders.delete(node.index) ? ["--rack", `rack${node.index + 1}`] : [],
      "--join",
      members.map(peerAddressOf).join(),
    ],
  };
}
