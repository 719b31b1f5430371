import { assertEquals } from "@std/assert";
import { EffectKind } from "../../../../../core/effects/effect.ts";
import { datacenterOf } from "../../../../../core/replication/cluster/epochs.ts";
import { KeyChanges } from "../../../../../core/replication/log/key_changes.ts";
import { epochOf } from "../replica/datacenters/test_replica.ts";

const [HERE, THERE] = [epochOf("A1"), epochOf("B1")];
const expiration = (epoch: number, timestamp: number) => ({
  id: { epoch, position: timestamp },
  time: { epoch, timestamp },
  isCertain: epoch === HERE,
});

for (const [lifetime, timestamp, isMissed] of [["an earlier", 5, true], ["the same", 19, false]] as const) {
  Deno.test(`KeyChanges.expirationWithout() after another datacenter's late expiration of ${lifetime} lifetime`, () => {
    const changes = new KeyChanges();
    changes.add(EffectKind.Overwrite, "", { epoch: HERE, timestamp: 10 }, 1, 0);
    changes.expire(expiration(HERE, 20), true);
    changes.add(EffectKind.Overwrite, "", { epoch: THERE, timestamp: 4 }, 3, 0);
    changes.expire(expiration(THERE, timestamp), false);
    assertEquals(changes.expirationWithout(datacenterOf(THERE)), isMissed ? expiration(HERE, 20) : undefined);
  });
}
