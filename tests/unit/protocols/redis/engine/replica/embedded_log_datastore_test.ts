import { assertEquals } from "@std/assert";
import type { ExecuteTask, ReplicaDatastore } from "../../../../../../core/effects/replica_datastore.ts";
import { clientCommand, openStore } from "../../../../../support/replica.ts";

const range = { replicaSet: 77, isWhole: true, owns: () => true };

function run(replica: ReplicaDatastore, ...args: (string | number)[]): string {
  let outcome = "";
  const task: ExecuteTask = {
    executed: (reply) => void (outcome = String.fromCharCode(...reply!.copyBytes()).trimEnd()),
    failed: () => void (outcome = "failed"),
  };
  replica.execute(clientCommand(args), task);
  return outcome;
}

Deno.test("commit() returns false while the changes wait to be written", async () => {
  await using subject = openStore();
  const { engine, logDatastore } = subject;
  const replica = logDatastore.openReplica(range);
  const space = { usableBytes: Infinity };
  const condition = { isBehind: false, isFull: false };
  const file = { space, condition, syncs: { latest: 0 }, writer: { hasChanges: true }, commit() {}, close() {} };
  Object.defineProperty(engine, "file", { value: file });
  assertEquals([run(replica, "SET", "a", 1), logDatastore.commit()], ["+OK", true]);
  file.commit = () => {
    condition.isBehind = true;
    throw new Error("disk I/O error");
  };
  assertEquals([run(replica, "SET", "a", 2), logDatastore.commit(), logDatastore.commit()], ["+OK", false, false]);
  file.commit = () => void (condition.isBehind = false);
  assertEquals([run(replica, "GET", "a"), logDatastore.commit()], ["$1\r\n2", true]);
});

Deno.test("expired keys stay while there are replicas", async () => {
  await using subject = openStore();
  const { clock, store, logDatastore, engine } = subject;
  await store.start();
  const replica = logDatastore.openReplica(range);
  run(replica, "SET", "a", 1, "PX", 100);
  logDatastore.commit();
  await clock.run(1000);
  assertEquals([engine.keyCount, logDatastore.findExpired(10)], [1, [{ database: 0, key: "a" }]]);
  assertEquals([run(replica, "TOUCH", "a"), logDatastore.findExpired(10)], [":0", []]);
  run(replica, "SET", "a", 1, "PX", 100);
  logDatastore.deleteLogs();
  logDatastore.commit();
  await clock.run(1000);
  assertEquals(engine.keyCount, 0);
});
