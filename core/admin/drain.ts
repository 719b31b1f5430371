/** `/drain` and `/readyz`: what takes a datacenter out of service, and what load balancers see of that. */
import type { DrainProgress } from "../contracts/resting.ts";
import type { DrainBody } from "../reports/admin_bodies.ts";
import { badValue, json, okUnless, text } from "./responses.ts";
import type { AdminCall } from "./router.ts";

/** Shorter than the time that the stats port gives a response. A longer step continues after it. */
export const DRAIN_STEP_MS = 28_000;
const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 };

export async function advanceDrain({ node, args: [action], query, client }: AdminCall): Promise<Response> {
  if (action !== "start" && action !== "undo") return badValue("action", action!, "start or undo");
  const [datacenter, to, force] = [
    query.get("datacenter"),
    query.get("to") ?? undefined,
    query.get("force") ?? "false",
  ];
  if (!datacenter) return text("expected ?datacenter=NAME\n", 400);
  if (action === "undo" && to !== undefined) return text("expected no &to=NAME\n", 400);
  if (!["", "true", "false"].includes(force)) return badValue("force", force, "true or false");
  const request = { datacenter, isUndo: action === "undo", to, isForced: force !== "false" };
  const overdue = Promise.withResolvers<DrainProgress>();
  const cancel = node.clock.after(DRAIN_STEP_MS, () => overdue.resolve({ lines: [], waiting: "a step takes long" }));
  const progress = await Promise.race([node.drains.advance(request, client ?? "the stats port"), overdue.promise])
    .finally(cancel);
  if ("failure" in progress) return text(`${progress.failure}\n`, 409);
  const { lines, waiting } = progress;
  return json({ done: waiting === undefined, lines: [...lines], waiting: waiting || null } satisfies DrainBody);
}

export function showReadiness({ node: { insight }, query }: AdminCall): Response {
  const maxLag = query.get("max_lag");
  if (maxLag === null) return okUnless(insight.whyBypassed(), 503);
  const [, digits, unit] = /^([1-9]\d{0,8})(ms|s|m|h)$/.exec(maxLag) ?? [];
  if (unit === undefined) return badValue("max_lag", maxLag, "a positive integer and ms, s, m or h, such as 5s");
  return okUnless(insight.whyBypassed() ?? insight.whyLagging(Number(digits) * UNIT_MS[unit]!), 503);
}
