/**
 * Every command fails in every form in front of real servers, which run scripts that the simulated one can't. A server
 * of the same version is the reference.
 */
import { assert, assertEquals } from "@std/assert";
import { SystemClock } from "../../core/system/clock.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { LOAD_SCRIPTS } from "../../protocols/redis/oracle/commands.ts";
import { Choose } from "../../protocols/redis/oracle/generators/choose.ts";
import { findViolation } from "../../protocols/redis/oracle/oracle.ts";
import { serverReference } from "../../protocols/redis/oracle/reference.ts";
import { outcomeOf } from "../../protocols/redis/oracle/session.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { seesPreferredPrimaries } from "../support/cluster/redis_racks.ts";
import { findOtherKeys } from "../support/oracle/whole_state.ts";
import { DATABASES, WrongCommands } from "../support/oracle/wrong_commands.ts";
import { WrongSessions } from "../support/oracle/wrong_session.ts";
import { until } from "../support/program.ts";
import { LOOPBACK_ADDRESSES, REDIS_8_8, REFERENCE, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { seed } from "../support/seed.ts";
import { racks } from "../support/sim_cluster.ts";

const CLIENTS = 4;
const RANDOM_SESSIONS = 100;
/** Enough keys to have one in each range. */
const MARKERS = Array.from({ length: 20 }, (_, i) => `marker${i}`);
/** The last two nodes have all keys. */
const layouts = { replicated: racks(3), sharded: [...racks(1, 2), ...racks(3).slice(1)] };
/** A script that runs on copies of its keys is refused at a command that the engine lacks. */
const NEEDS_SERVER = /^CROSSSLOT .* only the server knows/;
const OPTIONS = [
  "replication: ordered",
  "read_consistency: dc_quorum",
  "write_consistency: dc_quorum",
  'hash_tag: "{}"',
  // A busy machine must cause no failover, and no unknown outcome.
  "primary_timeout: 4000",
  "timeout: 30000",
];

for (const [name, locations] of Object.entries(layouts)) {
  const title = `${name} servers have the keys of one server after failing commands and a failover: seed ${seed}`;
  testWith([LOOPBACK_ADDRESSES, REFERENCE], title, async () => {
    await using stack = new AsyncDisposableStack();
    const connect = async (port: number) => stack.use(await RespClient.connect(port));
    const reference = await connect(
      stack.use(await startRedis({ ...REDIS_8_8, args: ["--databases", `${DATABASES}`] })).port,
    );
    const servers = await Promise.all(locations.map(async () => stack.use(await startRedis(REDIS_8_8))));
    const nodes = locations.map((location, i) => ({ ...location, redisPort: servers[i]!.port }));
    const cluster = stack.use(await startConfiguredCluster(nodes, OPTIONS));
    for (const node of nodes.keys()) {
      await until("the node is ready", async () => (await cluster.node(node).fetch("/readyz")).status === 200);
      await until("the preferred replicas are the primaries", () => seesPreferredPrimaries(cluster, node));
    }
    for (const client of [reference, stack.use(await cluster.node(0).connect())]) await client.pipeline(LOAD_SCRIPTS);

    const known = new Set((await reference.call("COMMAND", "LIST")).items!.map(({ text }) => text));
    const [choose, clock] = [new Choose(new SeededRandom(seed)), new SystemClock()];
    const wrong = new WrongSessions(new WrongCommands((command) => known.has(command)), choose, true);
    const sessions = [
      ...wrong.all(clock),
      ...Array.from({ length: RANDOM_SESSIONS }, (_, i) => wrong.random(`${i}`, clock)),
    ];
    const waiting = sessions.map((session) => ({ session, node: choose.of(cluster.nodes) })).values();
    await Promise.all(Array.from({ length: CLIENTS }, async () => {
      for (const { session, node } of waiting) {
        using client = await node.connect();
        await session.run(client);
      }
    }));
    const unanswered = sessions.flatMap(({ exchanges }) => exchanges)
      .filter((one) => outcomeOf(one) !== "done" && !NEEDS_SERVER.test(one.replies.at(-1)?.text ?? ""));
    assertEquals(unanswered.map(({ unit, replies }) => `${unit.join("; ")} -> ${replies.at(-1)?.text}`), []);

    const stats = await Promise.all(cluster.nodes.map((node) => node.stats()));
    const primary = stats.findIndex(({ placements_led }) => Number(placements_led) > 0);
    await cluster.node(primary).crash();
    const survivor = stack.use(await cluster.node(primary === 0 ? 1 : 0).connect());
    const markers = MARKERS.map((key) => ["SET", key, ""]);
    await until(
      "each range has a primary",
      async () => (await survivor.pipeline(markers)).every(({ type }) => type === "+"),
    );
    const replicas = await Promise.all(
      [nodes.length - 2, nodes.length - 1].filter((node) => node !== primary).map((node) =>
        connect(servers[node]!.port)
      ),
    );
    for (const replica of replicas) {
      await until(
        "the replica has all writes",
        async () => (await replica.call("EXISTS", ...MARKERS)).text === `${MARKERS.length}`,
      );
    }
    for (const client of [survivor, ...replicas]) {
      for (const session of sessions) assertEquals(await session.readKeys(client), undefined);
    }
    assertEquals((await findOtherKeys(survivor, sessions)).sort(), MARKERS.map((key) => `0 ${key}`).sort());
    for (const session of sessions) {
      const violation = await findViolation(session, serverReference(reference));
      assert(violation === undefined, `no server has this history:\n${violation}`);
    }
  });
}
