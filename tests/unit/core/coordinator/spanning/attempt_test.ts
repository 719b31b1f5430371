import { assertEquals } from "@std/assert";
import { runAttempts } from "../../../../../core/coordinator/spanning/spanning_request.ts";
import { StepKind } from "../../../../../core/effects/effect.ts";
import { Consistency } from "../../../../../core/pipeline/consistency.ts";
import { Failure, FailureKind } from "../../../../../core/pipeline/reply.ts";
import { settled } from "../../../../support/settled.ts";
import { FakeNode, requestOf } from "../atomic/fakes.ts";

const refused = new Failure(FailureKind.NoQuorum, "Dynomite", "no majority", undefined, true);
const timedOut = new Failure(FailureKind.Timeout, "Dynomite", "timed out", undefined, false);
const kinds = new Map<number | undefined, string>(Object.entries(StepKind).map(([name, kind]) => [kind, name]));

interface Case {
  readonly level?: Consistency;
  /** The range b seems to lack a majority after this many steps. */
  readonly suspectAfter?: number;
  readonly failures?: Readonly<Record<string, Failure>>;
}

/** Runs `MSET a 1 b 1`. Returns its steps, with a star if they need a majority, and its failure. */
async function run({ level = Consistency.Quorum, suspectAfter = Infinity, failures = {} }: Case): Promise<string> {
  const node = new FakeNode();
  const steps: string[] = [];
  const submit = node.router.submit.bind(node.router);
  Object.assign(
    node.router,
    {
      seemsUnavailable: (log, level) => log === logOf("b") && level !== Consistency.One && steps.length >= suspectAfter,
      submit(log, command, level, sink) {
        const step = `${kinds.get(command.step?.kind) ?? "probe"} ${log === logOf("a") ? "a" : "b"}`;
        steps.push(level === Consistency.One ? step : `${step}*`);
        return step in failures ? void sink.failed(failures[step]!) : submit(log, command, level, sink);
      },
    } satisfies Partial<Parameters<typeof runAttempts>[0]["router"]>,
  );
  const logOf = (key: string) => node.view.logs[node.view.topology.replicaSetOf(key.charCodeAt(0)).id];
  const running = runAttempts(node, (ranges) => {
    const { keys, commands, repliesOf } = node.protocol.spanning!.splitProgramOf([requestOf("MSET a 1 b 1")], ranges);
    return { keys, reads: new Map(), decide: () => ({ commands, messages: [], reply: (all) => repliesOf(all)[0]! }) };
  }, level);
  await settled();
  await node.clock.run(10);
  const outcome = await running;
  return steps.join(", ") + (outcome instanceof Failure ? `: ${outcome.text}` : "");
}

const DISCARDED = "Transaction discarded: no majority";
const COMMITTED = "Lock a, Prepare b*, Commit a*, Finish b*, Abort a*";

Deno.test("Attempt holds no lock while it waits for a range that seems unavailable", async () => {
  const failures = { "probe b": refused };
  const cases: [Case, string][] = [
    [{}, COMMITTED],
    [{ suspectAfter: 0, failures }, `probe b*: ${DISCARDED}`],
    [{ suspectAfter: 0, failures, level: Consistency.One }, `probe b*: ${DISCARDED}`],
    [{ suspectAfter: 1, failures }, `Lock a, Abort a, probe b*: ${DISCARDED}`],
    [{ suspectAfter: 2, failures }, `Lock a, Prepare b*, Abort a, Abort b*, probe b*: ${DISCARDED}`],
    [{ suspectAfter: 0 }, `probe b*, ${COMMITTED}`],
  ];
  for (const [given, steps] of cases) assertEquals(await run(given), steps);
});

Deno.test("Attempt needs a majority to abort only where it may have a record", async () => {
  const cases: [Record<string, Failure>, string][] = [
    [{ "Prepare b": refused }, `Lock a, Prepare b*, Abort a, Abort b: ${DISCARDED}`],
    [{ "Prepare b": timedOut }, "Lock a, Prepare b*, Abort a, Abort b*: Transaction discarded: timed out"],
    [{ "Commit a": refused }, `Lock a, Prepare b*, Commit a*, Abort a, Abort b*: ${DISCARDED}`],
    [{ "Commit a": timedOut }, "Lock a, Prepare b*, Commit a*: timed out"],
  ];
  for (const [failures, steps] of cases) assertEquals(await run({ failures }), steps);
});
