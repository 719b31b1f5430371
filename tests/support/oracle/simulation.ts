/** The sessions of protocols/redis/oracle/ against whole simulated nodes at `dc_quorum`. */
import { assert, assertEquals } from "@std/assert";
import { Commands, LOAD_SCRIPTS } from "../../../protocols/redis/oracle/commands.ts";
import { Choose } from "../../../protocols/redis/oracle/generators/choose.ts";
import { findViolation } from "../../../protocols/redis/oracle/oracle.ts";
import { EngineReference } from "../../../protocols/redis/oracle/reference.ts";
import { isOutOfMemory, outcomeOf } from "../../../protocols/redis/oracle/session.ts";
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { SeededRandom } from "../../../core/system/random.ts";
import { racks, SimCluster } from "../sim_cluster.ts";
import { countGroups } from "../spanning_keys.ts";
import { Clients } from "./clients.ts";
import { Episodes } from "./episodes.ts";
import { Messages } from "./messages.ts";
import { DATABASES, WrongCommands } from "./wrong_commands.ts";
import { WrongSessions } from "./wrong_session.ts";

type Episode = Exclude<keyof Episodes, "members" | "cluster" | "clients" | "choose" | "stranded">;

/** The smallest cluster with two ranges of keys. */
const FOUR_NODES = [...racks(1, 2), ...racks(3).slice(1)];
const commands = { embedded: new Commands(), server: new Commands(() => false) };
const wrongCommands = { embedded: new WrongCommands(), server: new WrongCommands(() => false) };

/** What a seed doesn't decide. */
export interface Scenario {
  /** Automatic groups form and dissolve meanwhile. */
  readonly regroups?: boolean | undefined;
  readonly datastore?: "file" | "memory" | "server";
  readonly isSharded?: boolean;
  readonly episodes?: readonly Episode[] | undefined;
}

/**
 * Throws if a history isn't that of one engine, a message is wrong, or the replicas differ in the end. Returns the
 * number of requests that were answered under faults.
 */
export async function simulateSessions(seed: number, scenario: Scenario = {}) {
  const { regroups = seed % 6 === 0, isSharded } = scenario;
  const choose = new Choose(new SeededRandom(seed * 37 + 11));
  const datastore = scenario.datastore ?? choose.of(["file", "file", "memory", "memory", "server"] as const);
  const locations = choose.of(
    [racks(3), racks(3), FOUR_NODES, FOUR_NODES, FOUR_NODES, racks(3, 2)].filter(({ length }) =>
      isSharded !== (length === 3)
    ),
  );
  const [isEmbedded, isStrict] = [datastore !== "server", choose.onceIn(4)];
  const atomicCommands = seed % 5 !== 0;
  // With a file, the engine moves values out of its memory in place of refusing writes.
  const plan = scenario.episodes?.slice() ??
    planEpisodes(choose, locations.length > 3, datastore !== "memory", datastore === "memory");
  if (regroups) {
    const growth: Episode[] = locations.length > 3 ? [] : ["join"];
    plan.splice(1, 0, "regroupAutomatically", ...growth, "regroupAutomatically");
  }
  await using cluster = await SimCluster.start(locations, {
    seed,
    hasDisks: datastore === "file",
    hasRedis: !isEmbedded,
    delayMs: 1,
    splitsOnceIn: 8,
    jitterMs: choose.below(4),
    conf: {
      readConsistency: Consistency.Quorum,
      writeConsistency: Consistency.Quorum,
      hashTag: "{}",
      strictOrder: isStrict,
      atomicCommands,
      autoKeepTogether: regroups,
      ...(plan.includes("join") || plan.includes("remove")) && { enableGossip: true, gossipIntervalMs: 200 },
    },
  });
  await cluster.ready();
  for (const command of isEmbedded ? LOAD_SCRIPTS : []) await cluster.call(0, ...command);
  const messages = new Messages(cluster, seed);
  await messages.start();
  const kind = isEmbedded ? "embedded" : "server";
  const mix = {
    commands: commands[kind],
    hasScripts: isEmbedded,
    isAtomic: isStrict || atomicCommands,
    bytesMax: !plan.includes("killSender") ? 20_000 : isEmbedded ? 2 ** 21 : 2 ** 18,
  };
  const clients = new Clients(
    cluster,
    choose,
    messages,
    mix,
    new WrongSessions(wrongCommands[kind], choose, isEmbedded),
  );
  try {
    return { answered: await runAndCheck(new Episodes(cluster, clients, choose), plan), ...countGroups(cluster) };
  } catch (error) {
    if (error instanceof Error) {
      error.message = `${locations.length} nodes, ${datastore}, ${plan.join(" ")}: ${error.message}`;
    }
    throw error;
  }
}

function planEpisodes(choose: Choose, hasRanges: boolean, keepsData: boolean, fills: boolean): Episode[] {
  const plan: Episode[] = ["failRack", "failRack", "failRack"];
  const insert = (episode: Episode) => plan.splice(1 + choose.below(plan.length), 0, episode);
  insert("mistakes");
  if (choose.onceIn(6)) insert("killSender");
  if (choose.onceIn(3)) insert("pause");
  if (keepsData && choose.onceIn(4)) insert("restartAll");
  if (choose.onceIn(6)) insert("join");
  if (hasRanges && choose.onceIn(8)) choose.some(1, 2, () => insert("regroup"));
  if (fills) insert("fill");
  if ((hasRanges || plan.includes("join")) && choose.onceIn(6)) plan.push("remove");
  return plan;
}

async function runAndCheck(episodes: Episodes, plan: readonly Episode[]): Promise<number> {
  const { cluster, clients } = episodes;
  for (const episode of plan) await episodes[episode]();
  await episodes.settle();
  await clients.messages.check(episodes.members[0]!, episodes.stranded);
  const exchanges = clients.sessions.flatMap(({ exchanges }) => exchanges);
  assert(plan.includes("fill") || !exchanges.some(({ replies }) => replies.some(isOutOfMemory)), "OOM without a limit");
  await clients.readKeys(episodes.members);
  await clients.assertNoOtherKeys(episodes.members[0]!);
  using reference = new EngineReference(commands.embedded, DATABASES);
  for (const session of clients.sessions) {
    const violation = await findViolation(session, reference);
    assert(violation === undefined, `no engine has this history:\n${violation}`);
  }
  // A follower waits a second before it asks for a key that its server has expired too early.
  if (cluster.servers.length > 0) await cluster.clock.run(1_500);
  await assertEqualReplicas(cluster, episodes.members[0]!);
  return exchanges.filter((exchange) => outcomeOf(exchange) === "done").length;
}

async function assertEqualReplicas({ nodes, clock }: SimCluster, node: number): Promise<void> {
  const { verifier } = nodes[node]!.running.node;
  assertEquals(verifier.start({ repairs: false, keysPerSecond: 1_000_000 }), undefined);
  await clock.until(() => verifier.report!.state !== "running");
  const { state, problem, comparedKeys, differentKeys, changingKeys, missingNodes, examples } = verifier.report!;
  const isComplete = state === "finished" && comparedKeys > 0 && changingKeys + missingNodes.size === 0;
  assert(isComplete, `failed to compare the replicas: ${problem ?? [...missingNodes.values()].join("; ")}`);
  assert(differentKeys === 0, `the replicas differ: ${JSON.stringify(examples)}`);
}
