/** No effect spells out a consumer group's `entries-read`, so a replay has to count as each server version does. */
import { assertEquals } from "@std/assert";
import { Replay } from "../../conf/transfer/files/replay.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { Choose } from "../../protocols/redis/oracle/generators/choose.ts";
import { readPayload } from "../../protocols/redis/rdb/payload.ts";
import { payloadOf } from "../../protocols/redis/rdb/rdb_file.ts";
import { resolvedRequest } from "../../protocols/redis/wire/build_request.ts";
import { redisPackages } from "../support/conda_packages.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { argBytes, type Args, RespClient } from "../support/resp_client.ts";
import { seed } from "../support/seed.ts";

function historyOf(key: string, choose: Choose): Args[] {
  let id = 2;
  const position = () => [choose.below(8), ...choose.maybe(2, "ENTRIESREAD", choose.below(4))];
  const add = () => ["XADD", key, ++id, "f", "v"];
  const read = () => ["XREADGROUP", "GROUP", "g", "c", "COUNT", 1 + choose.below(3), "STREAMS", key, ">"];
  const others = [
    () => ["XDEL", key, 2 + choose.below(8)],
    () => ["XTRIM", key, "MAXLEN", choose.below(4)],
    () => ["XGROUP", "SETID", key, "g", ...position()],
  ];
  const create = ["XGROUP", "CREATE", key, "g", ...position(), "MKSTREAM"];
  return [create, ...choose.some(3, 12, () => choose.of([add, add, read, read, ...others])())];
}

for (const program of ["redis-server", ...Object.keys(redisPackages)]) {
  testWith([program], `a replay counts the reads of a consumer group as ${program} does: seed ${seed}`, async () => {
    await using redis = await startRedis({ program });
    using client = await RespClient.connect(redis.port);
    const [, server, , version] = (await client.call("HELLO")).items!.map(({ text }) => text);
    const [replay, choose] = [new Replay(), new Choose(new SeededRandom(seed))];
    replay.imitate(`${server} ${version}`);
    for (let i = 0; i < 500; i++) {
      const history = historyOf(`s${i}`, choose);
      const [group] = (await client.pipeline([...history, ["XINFO", "GROUPS", `s${i}`]])).at(-1)!.items!;
      for (const args of history) replay.execute(resolvedRequest(replay.protocol.table, args.map(argBytes)));
      const { readCount = "" } = readPayload(payloadOf(replay.find(0, argBytes(`s${i}`))!)).stream!.groups[0]!;
      assertEquals(String(readCount), group!.items![9]!.text, history.map((args) => args.join(" ")).join("; "));
    }
  });
}
