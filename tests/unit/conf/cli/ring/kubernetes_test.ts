import { assertEquals } from "@std/assert";
import { parse } from "valibot";
import { prepareStop, readSize } from "../../../../../conf/cli/ring/kubernetes.ts";
import { AdminError, StatusError } from "../../../../../conf/cli/shared/admin_client.ts";
import { SimClock } from "../../../../support/sim_clock.ts";

/** The outcome of a call, from each of these seconds on. */
type Timeline<T> = Readonly<Record<number, T | Error>>;

const status = (code: number) => new StatusError(code, `status ${code}`);
const down = new AdminError("no response");
const safeAt = (second: number) => ({ 0: false, [second]: true });

/** Returns when and how the hook of the fourth pod ends. */
async function run(api: Timeline<number>, node: Timeline<boolean>, leave: Timeline<null> = { 0: null }) {
  const clock = new SimClock(0);
  const play = <T>(timeline: Timeline<T>) => () => {
    const [, value] = Object.entries(timeline).findLast(([second]) => 1000 * +second <= clock.now())!;
    return value instanceof Error ? Promise.reject(value) : Promise.resolve(value);
  };
  let [outcome, hasEnded] = ["stops", false];
  const pod = { ordinal: 3, readReplicas: play(api), mayStop: play(node) };
  prepareStop({ ...pod, leave: () => play(leave)().then(() => outcome = "leaves") }, clock)
    .catch((error) => outcome = error.message).finally(() => hasEnded = true);
  await clock.until(() => hasEnded, 200_000);
  return `${clock.now() / 1000}: ${outcome}`;
}

Deno.test("prepareStop() waits until the node is safe to stop, through errors of the API and the node", async () => {
  assertEquals(await run({ 0: 4 }, safeAt(0)), "5: stops");
  for (const error of [status(503), status(429), status(403), down]) {
    assertEquals(await run({ 0: error, 2: 4, 8: error }, safeAt(100)), "100: stops");
  }
  assertEquals(await run({ 0: status(401), 50: 4, 51: status(401) }, safeAt(100)), "100: stops");
  assertEquals(await run({ 0: 4 }, { 0: false, 70: down, 100: true }), "100: stops");
});

Deno.test("prepareStop() leaves the ring once it learns of a scale-down, and retries that", async () => {
  assertEquals(await run({ 0: down, 30: 3 }, safeAt(0)), "30: leaves");
  assertEquals(await run({ 0: 4, 80: 3 }, safeAt(100)), "80: leaves");
  assertEquals(await run({ 0: 3 }, safeAt(0), { 0: down, 20: null }), "20: leaves");
});

Deno.test("prepareStop() reports a lasting error only when the node is safe to stop, or gone", async () => {
  assertEquals(await run({ 0: status(403) }, safeAt(0)), "60: the node stops, and remains a member: status 403");
  assertEquals(await run({ 0: 3 }, safeAt(90), { 0: down }), "90: the node stops, and remains a member: no response");
  assertEquals(await run({ 0: 4 }, { 0: false, 11: down }), "70: no response");
});

Deno.test("prepareStop() doesn't hold up a cluster that is stopped or deleted", async () => {
  assertEquals(await run({ 0: 0 }, { 0: false }), "5: stops");
  assertEquals(await run({ 0: 4, 9: status(404) }, { 0: false }), "9: stops");
  assertEquals(await run({ 0: status(401) }, { 0: false }), "60: stops");
});

Deno.test("readSize() is 0 during a deletion, and reads the scale if the role allows only that", async () => {
  const sizeWith = (bodies: Readonly<Record<string, unknown>>) =>
    readSize(
      {
        getObject: (path, schema) =>
          path in bodies
            ? Promise.resolve(parse(schema, bodies[path]))
            : Promise.reject(new StatusError(403, "forbidden")),
      },
      "shop",
      "db",
    );
  const [set, namespace] = ["/apis/apps/v1/namespaces/shop/statefulsets/db", "/api/v1/namespaces/shop"];
  const [spec, metadata] = [{ replicas: 3 }, { deletionTimestamp: "2027-01-04T21:00:00Z" }];
  assertEquals(await sizeWith({ [set]: { metadata: {}, spec }, [namespace]: { metadata: {} } }), 3);
  assertEquals(await sizeWith({ [set]: { metadata, spec } }), 0);
  assertEquals(await sizeWith({ [set]: { spec }, [namespace]: { metadata } }), 0);
  assertEquals(await sizeWith({ [`${set}/scale`]: { spec } }), 3);
});
