/** The expected replies are those of Redis. */
import { EmbeddedRedis } from "../../../../support/embedded_redis.ts";

Deno.test("PING, which only scripts run in the engine, takes at most one argument", () => {
  using redis = new EmbeddedRedis();
  redis.check([["PING a", "a"], ["PING a b", "-ERR wrong number of arguments for 'ping' command"]]);
});

Deno.test("GEOADD writes invalid coordinates as C does", () => {
  using redis = new EmbeddedRedis();
  redis.check([
    ["GEOADD k inf 200 a", "-ERR invalid longitude,latitude pair inf,200.000000"],
    ["GEOADD k 1e30 -inf a", "-ERR invalid longitude,latitude pair 1000000000000000019884624838656.000000,-inf"],
  ]);
});
