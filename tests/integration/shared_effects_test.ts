/** The effects that a Redis server's writes have in a cluster with several datacenters. */
import { checkSharedForms, forms } from "../support/examples/shared_forms.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { TestRedisReplica } from "../support/redis_replica.ts";
import { RespClient } from "../support/resp_client.ts";

for (
  const [program, deniesGroups] of [["redis-server", false], ["redis-server", true], [
    "redis-server-8.8",
    false,
  ]] as const
) {
  const name = `effects name the members and messages of ${program}${deniesGroups ? " without XINFO GROUPS" : ""}`;
  testWith([program], name, async () => {
    await using first = await startRedis({ program });
    await using second = await startRedis({ program });
    using client = await RespClient.connect(first.port);
    if (deniesGroups) await client.call("ACL", "SETUSER", "default", "-xinfo|groups");
    await using primary = await TestRedisReplica.open(first);
    await using follower = await TestRedisReplica.open(second);
    primary.effects.logsAbsent = true;
    for (const form of Object.values(forms)) {
      await checkSharedForms(primary, follower, form, deniesGroups || form === forms.script);
    }
  });
}
