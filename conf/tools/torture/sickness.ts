/** Faults that leave a node unhealthy but not dead. */
import type { LinkRule, Links } from "./links.ts";

type Sickness =
  & { describe(node: string): string }
  & (
    /** The effects on the links to and from the node. */
    | { readonly inbound?: LinkRule["effect"]; readonly outbound?: LinkRule["effect"] }
    /** The process is frozen and runs in turns. */
    | { readonly frozenMs: number; readonly runningMs: number }
  );

export const sicknesses = {
  "deaf": { inbound: "block", describe: (node) => `blocked the peer port of ${node}` },
  "forgotten": { inbound: "forget", describe: (node) => `silenced the established connections to ${node}` },
  "mute": { outbound: "cut", describe: (node) => `held back everything that ${node} sends to its peers` },
  "slow-link": { inbound: 200, outbound: 200, describe: (node) => `delayed the links of ${node} by 200 ms each way` },
  "stalls": { frozenMs: 2_000, runningMs: 2_000, describe: (node) => `stalling ${node} 2 s out of every 4 s` },
  "slow-process": { frozenMs: 180, runningMs: 20, describe: (node) => `letting ${node} run a tenth of the time` },
} as const satisfies Record<string, Sickness>;
export type Symptom = keyof typeof sicknesses;

/** The symptoms that are possible on this machine. */
export function symptomsFor(canFreeze: boolean): readonly Symptom[] {
  return (Object.keys(sicknesses) as Symptom[]).filter((name) => canFreeze || !("frozenMs" in sicknesses[name]));
}

interface SickNode {
  readonly index: number;
  readonly process: { freeze(): void; thaw(): unknown };
}

/** Keeps the node unhealthy until `ended` resolves. */
export async function sicken(
  cluster: { readonly nodes: readonly SickNode[]; readonly links: Links },
  node: SickNode,
  symptom: Symptom,
  ended: Promise<void>,
): Promise<void> {
  const sickness: Sickness = sicknesses[symptom];
  if ("frozenMs" in sickness) {
    const endsWithin = (ms: number) => {
      const timeout = Promise.withResolvers<boolean>();
      const timer = setTimeout(() => timeout.resolve(false), ms);
      return Promise.race([ended.then(() => true), timeout.promise]).finally(() => clearTimeout(timer));
    };
    do {
      node.process.freeze();
      await endsWithin(sickness.frozenMs);
      await node.process.thaw();
    } while (!await endsWithin(sickness.runningMs));
    return;
  }
  const { inbound, outbound } = sickness;
  const [own, others] = [[node.index], cluster.nodes.filter((other) => other !== node).map(({ index }) => index)];
  using rules = new DisposableStack();
  if (inbound !== undefined) rules.defer(cluster.links.add({ from: others, to: own, effect: inbound }));
  if (outbound !== undefined) rules.defer(cluster.links.add({ from: own, to: others, effect: outbound }));
  await ended;
}
