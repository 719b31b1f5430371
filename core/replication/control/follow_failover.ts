/**
 * Makes a node's logs follow a change of the rules with successors (docs/internals/failover.md). A primary drops the
 * requests for closed keys, so their coordinators send them again once the keys are open, wherever that is.
 */
import { type ClientCommand, CommandKind } from "../../effects/effect.ts";
import type { FailoverHost } from "../replica/base/home_host.ts";
import { isolated } from "../requests/request_failures.ts";
import type { RunningLogs } from "../running/running_logs.ts";

export function followFailover(running: RunningLogs, datacenter: string, former: FailoverHost | undefined): void {
  const { table, node } = running;
  const failover = node.homes?.failover;
  if ((failover ?? former) === undefined) return;
  running.wake();
  const hasNewKeys = failover?.records.entries().some(([tag, use]) =>
    use === "runs" && former?.records.get(tag) !== use
  );
  for (const { primary, datacenters, isPrimary } of table.replicas) {
    if (!isPrimary) continue;
    primary.homesChanged();
    datacenters.homesChanged(hasNewKeys === true && former !== undefined);
  }
  if (failover?.version === former?.version) return;
  const destinationOf = (command: ClientCommand) => {
    if (failover?.follows(command) !== true && former?.follows(command) !== true) return undefined;
    const current = node.homes?.ruleOf(command);
    return current?.isMoving && current.closure !== "isolated" ? undefined : { current };
  };
  const coordinators = [...table.withRemote()];
  for (const [from, requests] of coordinators.map((one) => [one, one.takeFollowing(destinationOf)] as const)) {
    for (const [pending, { current }] of requests) {
      const mayHaveRun = pending.mayHaveRun && pending.command.kind !== CommandKind.Read;
      const home = current?.home === datacenter ? undefined : current?.home ?? undefined;
      if (current?.closure === "isolated") pending.sink.failed(isolated(current, mayHaveRun));
      else (table.coordinatorOf(from.replicaSet.id, home) ?? from).follow(pending);
    }
  }
  for (const coordinator of coordinators) coordinator.resend();
}
