import { assertEquals } from "@std/assert";
import type { CopyTask } from "../../../../../../core/effects/replica_datastore.ts";
import { ResyncThrottle } from "../../../../../../core/replication/replica/base/resync_throttle.ts";
import { KeyWalk } from "../../../../../../core/replication/replica/base/key_walk.ts";
import type { SharedReplica } from "../../../../../../core/replication/replica/base/shared.ts";
import { deletionOf } from "../../../../../../protocols/redis/effects/key_commands.ts";

Deno.test("KeyWalk scans fewer keys at a time while the datastore is slow", () => {
  let [msPerKey, asked] = [0, 0];
  const copyNext = (_cursor: string, count: number, task: CopyTask) =>
    task.copied(Array(asked = count).fill(deletionOf({ database: 0, key: "k" })), "more");
  const measure = (task: () => void) => (task(), asked * msPerKey);
  const node = { measure, now: 0, sizes: { portion: 2 ** 20 }, counters: {}, resyncThrottle: new ResyncThrottle() };
  const walk = new KeyWalk({ node, datastore: { copyNext } } as unknown as SharedReplica, 3);
  walk.isScanning = true;
  const counts = [0, 0, 0.25, 0.25, 100, 0, 0].map((ms) => {
    msPerKey = ms;
    walk.read((copies) => walk.sent(copies));
    return asked;
  });
  assertEquals(counts, [16, 32, 64, 12, 12, 1, 2]);
});
