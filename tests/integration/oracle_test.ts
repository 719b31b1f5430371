/**
 * The sessions of protocols/redis/oracle/ against real processes. torture_test.ts runs them on the README's cluster.
 */
import { assert, assertEquals, assertGreater } from "@std/assert";
import { SystemClock } from "../../core/system/clock.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { Choose } from "../../protocols/redis/oracle/generators/choose.ts";
import { Commands, LOAD_SCRIPTS } from "../../protocols/redis/oracle/commands.ts";
import { EngineReference } from "../../protocols/redis/oracle/reference.ts";
import { findViolation } from "../../protocols/redis/oracle/oracle.ts";
import { OracleSession, outcomeOf } from "../../protocols/redis/oracle/session.ts";
import { startChecklistCluster } from "../support/cluster/checklist.ts";
import { seed } from "../support/seed.ts";

const SESSIONS_PER_KILL = 60;
const mix = { commands: new Commands(), hasScripts: true, isAtomic: false, bytesMax: 2 ** 21 };

Deno.test(`the checklist's cluster replies like one engine while each node is killed in turn: seed ${seed}`, async () => {
  await using machines = await startChecklistCluster();
  const choose = new Choose(new SeededRandom(seed));
  const clock = new SystemClock();
  const sessions: OracleSession[] = [];
  await machines.explain(async () => {
    using loader = await machines.get("a").connect();
    await loader.pipeline(LOAD_SCRIPTS);
    for (const victim of machines.nodes) {
      const added = Array.from(
        { length: SESSIONS_PER_KILL },
        (_, i) => new OracleSession(victim.name + i, choose, mix, clock),
      );
      sessions.push(...added);
      const clients = await Promise.all(added.map(() => choose.of(machines.nodes).connect()));
      const running = added.map((session, i) => session.run(clients[i]!).finally(() => clients[i]!.close()));
      await Promise.race(running);
      await Promise.all([victim.stop("SIGKILL"), ...running]);
      await victim.start("--data node.db").ready();
      await victim.reports("healthy: dc1 has 3 nodes and 3 copies of each key");
    }
    const answered = sessions.flatMap(({ exchanges }) => exchanges).filter((one) => outcomeOf(one) === "done");
    assertGreater(answered.length, sessions.length);
    using client = await machines.get("a").connect();
    using reference = new EngineReference(mix.commands);
    for (const session of sessions) {
      assertEquals(await session.readKeys(client), undefined);
      const violation = await findViolation(session, reference);
      assert(violation === undefined, `no engine has this history:\n${violation}`);
    }
  });
});
