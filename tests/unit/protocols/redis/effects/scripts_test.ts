import { assertEquals, assertStrictEquals } from "@std/assert";
import { encode } from "../../../../../core/lib/bytes.ts";
import { RedisEffects } from "../../../../../protocols/redis/effects/effects.ts";
import { Scripts } from "../../../../../protocols/redis/effects/scripts.ts";
import { RedisProtocol } from "../../../../../protocols/redis/protocol/mod.ts";
import { redisRequest } from "../../../../support/redis_request.ts";

Deno.test("Scripts.useLibraries() parses no unchanged library again, however many there are", () => {
  const scripts = new Scripts(new RedisProtocol().table);
  const codeOf = (i: number) => encode(`#!lua name=l${i}\nredis.register_function('f${i}', function() end)`);
  const use = (length: number) => {
    scripts.useLibraries(Array.from({ length }, (_, i) => codeOf(i)));
    return scripts.findFunction(redisRequest("FCALL", "f0", "0"))!;
  };
  assertStrictEquals(use(300).text, use(301).text);
});

Deno.test("RedisEffects.mayTakeLong() expects string.rep to be slow, even in a short script without loops", () => {
  const effects = new RedisEffects(new RedisProtocol().table);
  const texts = ["return string.rep('x', 5e7)", "return ('x'):rep(5e7)", "local t = {} return t.reply"];
  assertEquals(texts.map((text) => effects.mayTakeLong(redisRequest("EVAL", text, "0"))), [true, true, false]);
});
