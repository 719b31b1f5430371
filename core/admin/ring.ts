/** `/ring`: what `dynomite ring plan` needs besides the topology. */
import type { RingBody } from "../admin_bodies.ts";
import { addressOf } from "../system/transport.ts";
import type { AdminNode } from "./admin_node.ts";
import { json } from "./responses.ts";

/** `/ring` */
export async function showRing({ options, parts, topology, ringChanges, verifier }: AdminNode): Promise<Response> {
  const valueOf = (name: string) => options.configuration?.find((setting) => setting.name === name)?.value;
  const provider = valueOf("dyn_seed_provider") ?? "simple_provider";
  const problem = ringChanges.problem ?? null;
  const body: RingBody = {
    self: addressOf(topology.local),
    gossip: parts.gossip !== undefined,
    seed_provider: provider,
    seed_file: provider === "file_provider" ? valueOf("dyn_seed_file") ?? null : null,
    problem,
    size: problem === null ? await verifier.estimateSize() ?? null : null,
    room: problem === null ? await verifier.findRoom() : {},
  };
  return json(body);
}
