import { assertEquals } from "@std/assert";
import { PLACEHOLDER_TIMESTAMP } from "../../../../../../core/replication/log/hybrid_clock.ts";
import { LogMemory } from "../../../../../../core/replication/log/log_memory.ts";
import { StoredLog } from "../../../../../../core/replication/log/stored_log.ts";
import { VersionVector } from "../../../../../../core/replication/log/version_vector.ts";
import { KeyIndex } from "../../../../../../core/replication/replica/datacenters/key_index.ts";
import { entryAt } from "../../../../../support/log_entries.ts";
import { MemoryDatastore } from "../../../../../support/memory_datastore.ts";

Deno.test("KeyIndex.hasDroppedOthers() counts what an earlier primary has got in a resync", () => {
  const log = new StoredLog(new MemoryDatastore(), new LogMemory(1e9, 1e9));
  const copied = { epoch: 64, position: 7 };
  log.append(entryAt(1, [], { id: copied, timestamp: PLACEHOLDER_TIMESTAMP }));
  const lacksMore = (position: number) => {
    const replicaSet = { id: 1, replicas: [0], datacenter: 0, remote: [{ peer: 1, datacenter: 1 }] };
    const index = new KeyIndex(log, replicaSet, { keysOf: () => [], onExpiredEarly() {}, onConflict() {} });
    const version = new VersionVector([{ ...copied, position }]);
    index.includeOthers(version);
    return index.hasDroppedOthers(version);
  };
  assertEquals(lacksMore(6), false);
  log.update({ epochs: [...log.epochs, { epoch: 1, start: log.end, isDegraded: false }] });
  assertEquals([lacksMore(6), lacksMore(7)], [true, false]);
});
