import { assert, assertEquals, assertMatch } from "@std/assert";
import type { Reply } from "../../../../../conf/tools/torture/client.ts";
import { Histories } from "../../../../../conf/tools/torture/histories.ts";
import type { Send } from "../../../../../conf/tools/torture/history_requests.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { ErrorReply } from "../../../../../protocols/redis/wire/client/resp.ts";

function setUp() {
  let now = 0;
  const histories = new Histories(() => now++);
  const random = new SeededRandom(1);
  const run = (send: Send, onlyReads = false, datacenter = "dc1") =>
    histories.run({ datacenter, node: `${datacenter} rack1`, onlyReads, random, send });
  return { histories, run };
}

Deno.test("Histories limits the operations in flight, and the histories that wait for a last read", async () => {
  const { histories, run } = setUp();
  const silence = Promise.withResolvers<undefined>();
  const waiting = Array.from({ length: 500 }, () => run(() => silence.promise));
  silence.resolve(undefined);
  assertEquals((await Promise.all(waiting)).filter((outcome) => outcome !== undefined).length, 6 * 6);
  for (let i = 0; i < 5_000; i++) await run(() => Promise.resolve(undefined));
  const { histories: checked, operations, violations } = histories.finish();
  assert(checked <= 6 + 32, `got ${checked} histories`);
  assertEquals([operations, violations], [0, 0]);
});

Deno.test("Histories checks histories during the run, and gives each datacenter keys of its own", async () => {
  const { histories, run } = setUp();
  for (let i = 0; i < 20_000; i++) {
    const datacenter = `dc${i % 2 + 1}`;
    const outcome = await run(
      ([name, ...keys]) => {
        assert(keys.every((key) => key.includes(`:${datacenter}.`)));
        return Promise.resolve(name === "MGET" ? [null, null, null] : null);
      },
      true,
      datacenter,
    );
    assertEquals(outcome, "acknowledged");
  }
  const { histories: checked, ...others } = histories.finish();
  assert(checked > 2 * (6 + 32), `got ${checked} histories`);
  assertEquals(others, { operations: 20_000, violations: 0, examples: [] });
});

/** A server that does every plain `SET`, but answers it with `reply`. It refuses all other writes. */
async function setAndAnswer(reply: Reply | undefined) {
  const { histories, run } = setUp();
  const values = new Map<string, string>();
  const send: Send = ([name, key, ...rest]) => {
    if (name === "GET") return Promise.resolve(values.get(key!) ?? null);
    if (name !== "SET" || rest.length > 1) return Promise.resolve(new ErrorReply("LOADING not now"));
    values.set(key!, rest[0]!);
    return Promise.resolve(reply);
  };
  for (let i = 0; i < 300; i++) await run(send);
  return histories.finish();
}

Deno.test("Histories accepts a write that was done despite a timeout or an error, unless it was refused", async () => {
  for (const reply of ["OK", undefined, new ErrorReply("ERR Dynomite: timed out")]) {
    const { violations, operations } = await setAndAnswer(reply);
    assertEquals([violations, operations > 0], [0, true]);
  }
  const { examples: [example] } = await setAndAnswer(new ErrorReply("LOADING not now"));
  assertMatch(
    example!.operations.map(({ text }) => text).join("\n"),
    /^SET (\S+) (v\d+) -> \(error\) LOADING not now\nGET \1 -> \2$/,
  );
});
