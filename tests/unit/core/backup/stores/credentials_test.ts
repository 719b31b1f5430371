import { assertEquals, assertRejects } from "@std/assert";
import { Unavailable } from "../../../../../core/backup/errors.ts";
import { CredentialCache } from "../../../../../core/backup/stores/credentials.ts";

const MINUTE = 60_000;

function cacheOf(lifetimeMs: number) {
  const world = { now: 0, issued: 0, isDown: false, notices: [] as string[] };
  const issue = () =>
    world.isDown
      ? Promise.reject(new Unavailable("down"))
      : Promise.resolve({ accessKeyId: `${++world.issued}`, secretAccessKey: "", expiresAt: world.now + lifetimeMs });
  const cache = new CredentialCache(issue, (text) => world.notices.push(text), () => world.now);
  const at = async (minutes: number) => (world.now = minutes * MINUTE, (await cache.get()).accessKeyId);
  return { world, cache, at };
}

Deno.test("CredentialCache renews five minutes early, or after half of a short life, and once for all callers", async () => {
  for (const [lifetime, renewal] of [[60, 55], [4, 2]] as const) {
    const { at } = cacheOf(lifetime * MINUTE);
    assertEquals([await at(0), await at(renewal - 0.1)], ["1", "1"]);
    assertEquals(await Promise.all([at(renewal), at(renewal)]), ["2", "2"]);
  }
});

Deno.test("CredentialCache outlasts a failed renewal only until the credentials expire", async () => {
  const { world, at } = cacheOf(60 * MINUTE);
  await at(0);
  world.isDown = true;
  assertEquals([await at(56), await at(56.1), world.notices.length], ["1", "1", 1]);
  await assertRejects(() => at(60), Unavailable, "down");
  world.isDown = false;
  assertEquals(await at(60), "2");
});

Deno.test("CredentialCache.replace() renews refused credentials once, and keeps them if that fails", async () => {
  const { world, cache } = cacheOf(60 * MINUTE);
  const first = await cache.get();
  assertEquals([await cache.replace(first), await cache.replace(first), world.issued], [true, true, 2]);
  world.isDown = true;
  assertEquals(await cache.replace(await cache.get()), false);
});
