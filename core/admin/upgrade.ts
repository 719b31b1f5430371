/** The cluster version for operators: the notice about an unfinished upgrade, and `/upgrade/finish`. */
import { formatVersion, OWN_VERSION, PREVIOUS_VERSION, type UpgradeStatus } from "../contracts/cluster_version.ts";
import type { Notice } from "../reports/admin_bodies.ts";
import { sleep } from "../system/clock.ts";
import type { AdminNode } from "./admin_node.ts";
import { okUnless, text } from "./responses.ts";

/** How long to wait for the agreement. Shorter than the default timeout of a CLI command. */
const AGREE_MS = 1_500;
const CHECK_MS = 10;

export function noticesOfUpgrade(status: UpgradeStatus): Notice[] {
  const refusals = status.refused.map((name): Notice => ({
    about: "members",
    name,
    state: "outdated",
    problem: true,
    text: `${name} runs a release before ${formatVersion(Math.max(status.version, PREVIOUS_VERSION))}, and is refused`,
    remedy: "Upgrade it.",
  }));
  return [...refusals, ...noticesOfProgress(status)];
}

function noticesOfProgress({ version, outdated, unready, holding, isAlone }: UpgradeStatus): Notice[] {
  if (version === OWN_VERSION) return [];
  const [current, own] = [formatVersion(version), formatVersion(OWN_VERSION)];
  const lists = { "not upgraded": outdated, "down or catching up": unready, "held by": holding };
  const reasons = Object.entries(lists).filter(([, names]) => names.length > 0)
    .map(([what, names]) => `${what}: ${names.join(", ")}`);
  if (reasons.length === 0) return [];
  const isOnlyHeld = outdated.length + unready.length === 0;
  const step = isAlone ? "Restart the node with hold_upgrade: false" : "Run dynomite finish-upgrade";
  return [{
    about: "members",
    name: null,
    state: "upgrading",
    problem: false,
    text: `the upgrade from cluster version ${current} to ${own} is unfinished; ${reasons.join("; ")}`,
    ...isOnlyHeld && { remedy: `${step}. After that, no node can return to an earlier release.` },
  }];
}

export async function finishUpgrade({ logs, clock }: AdminNode): Promise<Response> {
  const refusal = logs.version.finish();
  if (refusal !== undefined) return okUnless(refusal, 409);
  for (const deadline = clock.now() + AGREE_MS; logs.version.current < OWN_VERSION; await sleep(CHECK_MS, clock)) {
    if (clock.now() >= deadline) return text("the members haven't agreed yet; check with dynomite status\n", 503);
  }
  return text(`the cluster version is ${formatVersion(OWN_VERSION)}\n`);
}
