/** `/config`: shows the options of this node, and changes those of the cluster. */
import { SETTING_LENGTH_MAX, type SettingChange, type SettingSharing } from "../contracts/setting.ts";
import type { ConfigBody, ConfigChangeBody, RotationBody } from "../reports/admin_bodies.ts";
import { Failure } from "../pipeline/reply.ts";
import type { NodeReport } from "../reports/node_report.ts";
import { sleep } from "../system/clock.ts";
import { addressOf } from "../system/transport.ts";
import type { AdminNode } from "./admin_node.ts";
import { json, text } from "./responses.ts";
import type { AdminCall } from "./router.ts";

/** How long to wait for the peers to confirm. */
const CONFIRM_MS = 1_000;
const CHECK_MS = 10;

export function showConfig({ settings }: AdminNode): Response {
  return json({ options: [...settings.options!.list()] } satisfies ConfigBody);
}

/** A null value resets the setting. */
export async function changeConfig(
  call: AdminCall,
  value: string | null,
): Promise<Response> {
  const { node, node: { settings }, args, client = "the stats port" } = call;
  const name = args[0]!.toLowerCase();
  const change = await inTurn(call, async () => {
    const change = await check(settings, name, value);
    if (!(change instanceof Error)) settings.set([change], client);
    return change;
  });
  if (change instanceof Response) return change;
  if (change instanceof Error) return text(`${name}: ${change.message}\n`, 400);
  const { at } = settings.changeOf(change.name)!;
  const nodes = await confirm(
    node,
    (report) => report.settings?.some((one) => one.name === change.name && one.at >= at),
  );
  return json({ ...nodes, needs_restart: change.needsRestart === true } satisfies ConfigChangeBody);
}

/** Runs a change, which needs a quorum unless the call has `?force`. Returns the response if that fails. */
export async function inTurn<T>({ node, query }: AdminCall, run: () => T | Promise<T>): Promise<T | Response> {
  const result = await (node.settings.state?.change(query.has("force"), run) ?? run());
  return result instanceof Failure ? text(`${result.text}\n`, 503) : result;
}

async function check(settings: SettingSharing, name: string, value: string | null): Promise<SettingChange | Error> {
  if (value !== null && value.length > SETTING_LENGTH_MAX) {
    return new Error(`expected at most ${SETTING_LENGTH_MAX} characters`);
  }
  const ofOption = settings.options!.parse(name, value);
  if (ofOption !== undefined) return ofOption;
  if (value === null) {
    return settings.all.some((one) => one.name === name)
      ? { name, value }
      : new Error("no command has set it; dynomite config lists all settings");
  }
  const refusal = await settings.tryParameter(name, value);
  return refusal === undefined ? { name, value, isApplied: true } : new Error(refusal);
}

/** Waits briefly until the reports of all nodes that are up show a change. */
export async function confirm(
  node: AdminNode,
  hasChange: (report: NodeReport) => boolean | undefined,
): Promise<RotationBody> {
  const { clock, insight } = node;
  const outcomeAt = (address: string) => {
    const report = insight.reportOf(address);
    return node.states.of(address) === "DOWN"
      ? "down"
      : report !== undefined && hasChange(report)
      ? "changed"
      : "unconfirmed";
  };
  for (const deadline = clock.now() + CONFIRM_MS;; await sleep(CHECK_MS, clock)) {
    const nodes = new Set([...node.topology.nodes, ...node.ring.latest.nodes].map(addressOf));
    const { changed = [], down = [], unconfirmed = [] } = Object.groupBy(nodes, outcomeAt);
    if (unconfirmed.length === 0 || clock.now() >= deadline) return { changed, down, unconfirmed };
  }
}
