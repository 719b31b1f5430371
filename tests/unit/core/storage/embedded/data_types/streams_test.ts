/** Packed streams against a model, with entries that cross the limits of blocks. */
import { assert, assertEquals, assertLess } from "@std/assert";
import { encode } from "../../../../../../core/lib/bytes.ts";
import { formatId, millisecondsOf, streamId } from "../../../../../../core/storage/embedded/data_types/stream_id.ts";
import { makeCold } from "../../../../../../core/storage/embedded/file/key_state.ts";
import { SeededRandom } from "../../../../../../core/system/random.ts";
import { EmbeddedRedis } from "../../../../../support/embedded_redis.ts";
import { redisRequest } from "../../../../../support/redis_request.ts";
import { SimDisk } from "../../../../../support/sim_disk.ts";

type Entry = readonly [id: bigint, fields: string];

const VALUES = ["0", "-0", "007", "110", "111", "-5", "9223372036854775807", "9223372036854775808", "ok", '""'];
const NAMES = [["a"], ["a", "b"], ["b", "a"], ["1", "a", "a"], ["n".repeat(130)]];

const show = (entries: readonly Entry[]) => `[${entries.map(([id, text]) => `[${formatId(id)} [${text}]]`).join(" ")}]`;

/** Makes random changes to the stream `s`, and to its model. */
class Model {
  entries: readonly Entry[] = [];
  #lastId = 1n;

  constructor(readonly random: SeededRandom) {}

  change(redis: EmbeddedRedis): void {
    const { random, entries } = this;
    const kind = random.below(6);
    if (kind < 3) return this.#add(redis, random.below(300));
    const first = random.below(entries.length + 1);
    if (kind === 3) {
      const limit = first % 2 ? `MAXLEN ${entries.length - first}` : `MINID ${formatId(this.#idAt(first))}`;
      this.entries = entries.slice(first);
      return redis.check([[`XTRIM s ${limit}`, `${first}`]]);
    }
    const step = this.#pick([1, 1, 2, 40]);
    const removed = entries.slice(first, first + random.below(250)).filter((_, i) => i % step === 0);
    if (kind === 4) removed.reverse();
    this.entries = entries.filter((entry) => !removed.includes(entry));
    redis.check([[["XDEL s 0-1", ...removed.map(([id]) => formatId(id))].join(" "), `${removed.length}`]]);
  }
  check(redis: EmbeddedRedis): void {
    const { random, entries } = this;
    redis.check([["XLEN s", `${entries.length}`], ["XRANGE s - +", show(entries)]]);
    for (let i = 0; i < 3; i++) {
      const bound = () => this.#idAt(random.below(entries.length + 1)) + this.#pick([-1n, 0n, 1n]);
      const [first, last, count] = [bound(), bound(), 1 + random.below(150)];
      const found = entries.filter(([id]) => id >= first && id <= last);
      redis.check([
        [`XRANGE s ${formatId(first)} ${formatId(last)} COUNT ${count}`, show(found.slice(0, count))],
        [`XREVRANGE s ${formatId(last)} ${formatId(first)} COUNT ${count}`, show(found.reverse().slice(0, count))],
      ]);
    }
  }

  #add(redis: EmbeddedRedis, count: number): void {
    const usualNames = this.#pick(NAMES);
    const isRare = (odds: number) => this.random.below(odds) === 0;
    const value = () => isRare(150) ? "x".repeat(this.#pick([126, 127, 2000, 5000])) : this.#pick(VALUES);
    const added = Array.from({ length: count }, (): Entry => {
      const step = isRare(40) ? this.#pick([2n ** 30n - 1n, 2n ** 31n, 2n ** 32n, 2n ** 53n]) : this.#pick([1n, 200n]);
      this.#lastId = isRare(2) ? this.#lastId + step : streamId(millisecondsOf(this.#lastId) + step, 0n);
      return [
        this.#lastId,
        (isRare(10) ? this.#pick(NAMES) : usualNames).map((name) => `${name} ${value()}`).join(" "),
      ];
    });
    redis.check(added.map(([id, fields]) => [`XADD s ${formatId(id)} ${fields}`, formatId(id)]));
    this.entries = [...this.entries, ...added];
  }
  #idAt(index: number): bigint {
    return this.entries[index]?.[0] ?? this.#lastId + 1n;
  }
  #pick<T>(items: readonly T[]): T {
    return items[this.random.below(items.length)]!;
  }
}

for (const seed of [1, 2, 3]) {
  Deno.test(`Streams keeps entries through undo, cold values, copies and restarts (seed ${seed})`, async () => {
    const random = new SeededRandom(seed);
    const [disk, model] = [new SimDisk(random), new Model(random)];
    for (let start = 0; start < 3; start++) {
      await using redis = new EmbeddedRedis("/data", seed, disk.files);
      const { undo } = redis.engine;
      const { keyspace } = redis.engine.dataset(0);
      redis.run("XGROUP CREATE s g 0 MKSTREAM");
      model.check(redis);
      for (let round = 0; round < 8; round++) {
        model.change(redis);
        const [{ entries }, info] = [model, redis.run("XINFO STREAM s")];
        if (round % 4 === 0 && entries.length > 0) makeCold(keyspace, keyspace.find(encode("s")));
        const savepoint = undo.open();
        for (let i = 0; i < 3; i++) model.change(redis);
        model.check(redis);
        assert(undo.rollBack(savepoint));
        undo.close();
        model.entries = entries;
        if (round === 2) redis.check([["COPY s t", "1"], ["RENAME t s", "OK"]]);
        if (round === 5) {
          const dump = redis.execute(redisRequest("DUMP", "s"));
          assertEquals(redis.args("RESTORE", "s", "0", dump.slice(dump.indexOf(10) + 1, -2), "REPLACE"), "OK");
        }
        model.check(redis);
        assertEquals(redis.run("XINFO STREAM s"), info);
      }
    }
  });
}

Deno.test("Streams stays small after an undone deletion, and frees all of its memory", () => {
  using redis = new EmbeddedRedis();
  const { arena, undo } = redis.engine;
  redis.check([["SET s v", "OK"], ["DEL s", "1"]]);
  const empty = arena.usedBytes;
  const ids = Array.from({ length: 1000 }, (_, i) => redis.run(`XADD s * sensor 1234 temperature ${i} state ok`));
  assertLess(arena.usedBytes - empty, 17_000);
  const savepoint = undo.open();
  redis.run(`XDEL s ${ids.join(" ")}`);
  assertLess(arena.usedBytes - empty, 200);
  undo.rollBack(savepoint);
  undo.close();
  assertLess(arena.usedBytes - empty, 22_000);
  for (const line of ["XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >", "COPY s t", "DEL s t"]) {
    redis.run(line);
  }
  assertEquals(arena.usedBytes, empty);
});

Deno.test("ConsumerGroups.longestPending() returns released entries, then the oldest deliveries", () => {
  using redis = new EmbeddedRedis();
  const random = new SeededRandom(1);
  const now = Math.floor(redis.clock.wall());
  /** The time of each delivery; a small number for a release. */
  const times = new Map(Array.from({ length: 1500 }, (_, i) => [i + 1, now]));
  for (const id of times.keys()) redis.run(`XADD s 0-${id} f v`);
  redis.run("XGROUP CREATE s g 0");
  redis.run("XREADGROUP GROUP g c STREAMS s >");
  for (let i = 0; i < 2000; i++) {
    const id = 1 + random.below(1500);
    times.set(id, i % 4 === 0 ? i : now - random.below(50));
    if (i % 4 === 0) redis.run(`XNACK s g FAIL FORCE IDS 1 0-${id}`);
    else redis.run(`XCLAIM s g c${i % 3} 0 0-${id} FORCE TIME ${times.get(id)}`);
    if (i % 7 === 0 && times.delete(id)) redis.run(`XACK s g 0-${id}`);
  }
  const { groups, keyspace } = redis.engine.dataset(0);
  assertEquals(
    groups.longestPending(keyspace.find(encode("s")), encode("g"), -1, now - 10, () => true).map(({ id }) =>
      Number(id)
    ),
    [...times].filter(([, time]) => time <= now - 10).sort((a, b) => a[1] - b[1] || a[0] - b[0]).map(([id]) => id),
  );
});
