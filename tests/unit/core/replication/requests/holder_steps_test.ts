import { assertEquals } from "@std/assert";
import { Consistency } from "../../../../../core/pipeline/consistency.ts";
import { CommandKind, emptyCommand, type Step, StepKind } from "../../../../../core/effects/effect.ts";
import type { LogNode } from "../../../../../core/replication/replica/base/log_node.ts";
import type { LogReplicaSet } from "../../../../../core/replication/cluster/log_types.ts";
import type { LogRequest } from "../../../../../core/replication/messages/messages.ts";
import { LogCoordinator } from "../../../../../core/replication/requests/log_coordinator.ts";
import { stepCommand } from "../../../../../core/replication/replica/transactions/steps.ts";

const PRIMARY = 1;

function start() {
  const sent: LogRequest[] = [];
  let number = 0;
  const node = {
    self: 0,
    origin: 2,
    now: 0,
    timings: { requestTimeout: 5000, outageWait: 5000 },
    nextRequestId: () => ({ origin: 2, number: number++ }),
    timestamps: { wall: 0 },
    hasAnnounced: () => true,
    isDown: () => false,
    transfers: new Set(),
    isPaused: () => false,
    send: (_to: number, _log: LogReplicaSet, request: LogRequest) => sent.push(request),
  };
  const coordinator = new LogCoordinator(
    node as unknown as LogNode,
    { replicas: [PRIMARY] } as unknown as LogReplicaSet,
  );
  coordinator.known.peer = PRIMARY;
  return { node, coordinator, sent };
}

Deno.test("LogCoordinator sends the steps of transactions past the requests that may wait for their locks", () => {
  const { coordinator, sent } = start();
  const submit = (transaction: string, kind: StepKind, rest: Partial<Step> = {}) =>
    coordinator.submit(stepCommand({ transaction, kind, ...rest }), Consistency.One, { replied() {}, failed() {} });
  const [keys, ticket] = [[{ database: 0, key: "k" }], { epoch: 1, position: 1 }];
  const write = () =>
    coordinator.submit({ ...emptyCommand(CommandKind.Write), client: 1 }, Consistency.One, {
      replied() {},
      failed() {},
    });
  write();
  write();
  coordinator.opened(PRIMARY);
  const { id, attempt } = sent.splice(0).at(-1)!;
  coordinator.onReply(PRIMARY, { type: "reply", id, attempt, outcome: { type: "refused" }, primary: 0 });

  submit("is new", StepKind.Lock, { keys });
  write();
  submit("locks more", StepKind.TryLock, { keys, ticket });
  submit("commits", StepKind.Commit, { ticket });
  submit("aborts", StepKind.Abort);
  assertEquals(sent.map(({ command }) => command.step?.transaction), ["is new", "locks more", "commits", "aborts"]);
});

Deno.test("LogCoordinator stops retrying when a late reply shows that the primary is only slow", () => {
  const { node, coordinator, sent } = start();
  let isAnswered = false;
  const sink = { replied: () => isAnswered = true, failed() {} };
  coordinator.submit(stepCommand({ transaction: "slow", kind: StepKind.Lock }), Consistency.One, sink);
  const outcome = { type: "done", reply: new Uint8Array(), entry: undefined, missingVote: undefined } as const;
  for (node.now = 100; node.now <= 3000; node.now += 100) {
    coordinator.resend();
    if (node.now % 1500 !== 0) continue;
    const { id, attempt } = sent.shift()!;
    coordinator.onReply(PRIMARY, { type: "reply", id, attempt, outcome, primary: 0 });
  }
  assertEquals([isAnswered, sent], [true, []]);
});
