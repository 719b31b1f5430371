import { assert, assertAlmostEquals, assertEquals, assertMatch, assertNotEquals } from "@std/assert";
import { type AutomaticGroup, describeAutomatic } from "../../../../../core/contracts/automatic_groups.ts";
import { freeBytesOf } from "../../../../../core/node/groups/census.ts";
import {
  AUTOMATIC_GROUPS_MAX,
  decide,
  measureGroups,
  rememberSaving,
  type Situation,
} from "../../../../../core/node/groups/decisions.ts";
import type { Use } from "../../../../../core/node/groups/proposals.ts";
import { thin } from "../../../../../core/node/groups/sampler.ts";
import { hashByName } from "../../../../../core/ring/hash/mod.ts";

const MB = 2 ** 20;
const many = <T>(length: number, create: (i: number) => T) => Array.from({ length }, (_, i) => create(i));
const requests = (namesOf: (i: number) => string[], rate = 100, rest: Partial<Use> = {}): Use[] =>
  many(100, (i) => ({ database: 0, names: namesOf(i), rate: rate / 100, period: i % 5, ...rest }));
const keys = (prefix: string, megabytes: number, database = 0) =>
  many(200, (i) => ({ database, name: prefix + i, keys: 1, bytes: megabytes * MB / 200 }));
const queue = (name: string, rate?: number) => requests((i) => [`bull:${name}:wait`, `bull:${name}:${i}`], rate);
const whole = (prefix: string, place = 1): AutomaticGroup => ({ names: [], prefixes: [prefix], place });

/** Unless `savings` are given, groups have always saved what they save now. */
function situation(given: Partial<Situation>): Situation {
  const ring = { hash: hashByName.murmur, rangeOf: (token: number) => token >>> 31, free: [2048 * MB, 2048 * MB] };
  const conditions = { banned: [], recentMoves: 0, mayMove: true, swapped: [] };
  const observed = { groups: [], uses: [], stored: [], ...conditions, ...ring, ...given };
  return { savings: measureGroups(observed).map(({ saving }) => saving), ...observed };
}
const formed = (given: Partial<Situation>) => decide(situation(given)).groups.map(describeAutomatic);
function assertRefused(given: Partial<Situation>, reason: RegExp): void {
  const { groups, refusals } = decide(situation(given));
  assertEquals(groups, []);
  assertMatch(refusals[0]!.reason, reason);
}

const signUps = (rate: number, reads: number) => [
  ...requests((i) => [`user:${20_000 + i}`, "users"], rate),
  ...requests((i) => [`user:${i * 199}`], reads),
];
const counters = (stem: string, rate = 30) =>
  requests(() => ["hits", "bytes", "ms", "ok", "get"].map((name) => `${stem}:${name}`), rate);
const files = (database: number) =>
  requests((i) => [`i${i % 8}`, `d${i % 8}`, `i${100 + i}`, "usedSpace", "totalInodes"], 70, { database });
const jobs = (name: string) =>
  requests((i) => ["wait", "active", "meta", "events", "marker", i].map((part) => `bull:${name}:${part}`), 2_000);
const limits = requests((i) => [`limit:${i}`, `limit:${i}:window`], 8_000);

interface Pattern extends Pick<Situation, "uses"> {
  readonly stored?: Situation["stored"];
  /** The groups, or why there is none. */
  readonly expected: readonly string[] | RegExp;
  /** The groups that a single range learns, if they differ because nothing has to move. */
  readonly learned?: readonly string[];
  /** Requests that come later, and must change nothing. */
  readonly later?: Situation["uses"];
}
const PATTERNS: Readonly<Record<string, Pattern>> = {
  "a few sign-ups": { uses: signUps(3, 300), stored: keys("user:", 7), expected: [] },
  "more sign-ups, without reads": { uses: signUps(20, 0), stored: keys("user:", 20), expected: /share of the data/ },
  "sign-ups at a busy site": { uses: signUps(100, 20_000), stored: keys("user:", 50), expected: /other requests/ },
  "sign-ups at a large site": { uses: signUps(100, 300), stored: keys("user:", 1_500), expected: /room/ },
  "counters with a time": {
    uses: counters("stats:202701011200"),
    expected: ['"stats:ID:*"'],
    later: counters("stats:202701011201"),
  },
  "counters with a date": {
    uses: counters("stats:2027-01-31"),
    expected: ['"stats:ID:*"'],
    later: counters("stats:2027-02-01"),
  },
  "counters that end with a time": {
    uses: requests(() => ["hits:1200", "bytes:1200", "ms:1200"]),
    expected: ['"bytes:ID:*", "hits:ID:*", "ms:ID:*"'],
    later: requests(() => ["hits:1201", "bytes:1201", "ms:1201"]),
  },
  "counters that begin with a time": {
    uses: counters("1200"),
    expected: /too few requests/,
    learned: ['"1200:bytes", "1200:get", "1200:hits" and 2 more'],
  },
  "a file system in database 1": { uses: files(1), stored: keys("i", 20, 1), expected: ["of database 1"] },
  "a file system in database 0": {
    uses: files(0),
    stored: keys("i", 20),
    expected: ['"d*", "i*", "totalInodes" and 1 more'],
  },
  "a file system that shares its database with a large cache": {
    uses: files(1),
    stored: [...keys("i", 20, 1), ...keys("page:", 1_500, 1)],
    expected: ['"d*", "i*", "totalInodes" and 1 more'],
  },
  "keys that begin with an id, in database 2": {
    uses: requests((i) => [`${i}:cart`, `${i}:total`], 100, { database: 2 }),
    expected: ["of database 2"],
  },
  "a queue in database 1": { uses: jobs("mail").map((use) => ({ ...use, database: 1 })), expected: ['"bull:mail:*"'] },
  // The applications of `bench growth`.
  "BullMQ with one queue": { uses: jobs("mail"), stored: keys("bull:mail:", 20), expected: ['"bull:mail:*"'] },
  "BullMQ with flows": {
    uses: [...jobs("mail"), ...jobs("render"), ...requests((i) => [`bull:mail:${i}`, `bull:render:${i + 1}`], 500)],
    stored: [...keys("bull:mail:", 10), ...keys("bull:render:", 30)],
    expected: ['"bull:mail:*", "bull:render:*"'],
  },
  "BullMQ with a backlog": { uses: jobs("mail"), stored: keys("bull:mail:", 300), expected: ['"bull:mail:*"'] },
  "Sidekiq": {
    uses: [
      ...requests(() => ["queues", "queue:default"], 2_000, { pair: "commands" }),
      ...requests((i) => [i % 3 === 0 ? "queues" : "queue:default"], 6_000),
    ],
    expected: ['"queue:default", "queues"'],
  },
  "Celery": {
    uses: [...requests(() => ["unacked", "unacked_index"], 400), ...requests(() => ["celery"], 400)],
    expected: ['"unacked", "unacked_index"'],
  },
  "a rate limiter": { uses: limits, stored: keys("limit:", 1), expected: ['"limit:ID:*"'] },
  "a rate limiter in pipelines": {
    uses: [...limits, ...requests((i) => [`limit:${i}`, `limit:${i + 1}`], 7_600, { pair: "scripts" })],
    stored: keys("limit:", 1),
    expected: ['"limit:*"'],
  },
};

for (const [name, { uses, stored = [], expected, learned = expected, later = uses }] of Object.entries(PATTERNS)) {
  Deno.test(`decide() places ${name}, and is then content`, () => {
    const cache = requests((i) => [`cache:${i}`], 50);
    const fourRanges = { rangeOf: (token: number) => token % 4, free: many(4, () => 2048 * MB) };
    for (const [ring, outcome] of [[{ rangeOf: undefined }, learned], [fourRanges, expected]] as const) {
      const given = { ...ring, uses: [...uses, ...cache], stored: [...stored, ...keys("cache:", 1.5)] };
      if (outcome instanceof RegExp) assertRefused(given, outcome);
      else assertEquals(formed(given), outcome);
      const { groups } = decide(situation(given));
      assertEquals(decide(situation({ ...given, groups, uses: [...later, ...cache] })).groups, groups);
    }
  });
}

Deno.test("decide() finds the narrowest group, and is then content", () => {
  const cases: [(i: number) => string[], ...string[]][] = [
    [(i) => ["bull:mail:wait", `bull:mail:${i}`, `bull:mail:${i}:lock`], '"bull:mail:*"'],
    [(i) => [`limit:${i}`, `limit:${i}:minute`], '"limit:ID:*"'],
    [(i) => [`limit:${i % 9}.0.0.${i}`, `limit:${i % 9}.0.0.${i}:w`], '"limit:ID:*"'],
    [(i) => [`user${i}/a`, `user${i}/b`], '"userID/*"'],
    [(i) => [`tokens:${i}`, `time:${i}`], '"time:ID:*", "tokens:ID:*"'],
    [(i) => ["queues", i % 2 ? "queue:default" : "queue:low"], '"queue:default", "queue:low", "queues"'],
    [(i) => ["app:queue", `app:job:${i}`], '"app:job:*", "app:queue"'],
    [(i) => [`account:${i}`, `account:${9000 - i}`], '"account:*"'],
    [(i) => [`${i}`, `${i}:a`]],
    [(i) => [`cache:${i}`]],
  ];
  for (const [namesOf, ...expected] of cases) {
    const given = situation({ uses: requests(namesOf), rangeOf: undefined });
    const { groups } = decide(given);
    assertEquals(groups.map(describeAutomatic), expected);
    assert(decide(situation({ uses: given.uses, rangeOf: undefined, groups })).groups === groups);
  }
});

Deno.test("decide() gives two queues different owners, until requests connect them", () => {
  const uses = [...queue("a"), ...queue("b")];
  const { groups } = decide(situation({ uses }));
  assertNotEquals(Number(groups[0]!.place) >>> 31, Number(groups[1]!.place) >>> 31);
  const flows = requests((i) => [`bull:a:${i}`, `bull:b:${i}`]);
  assertEquals(decide(situation({ groups, uses: [...uses, ...flows] })).groups, [
    { names: [], prefixes: ["bull:a:", "bull:b:"], place: groups[0]!.place },
  ]);
});

Deno.test("decide() moves nothing for rare requests, for a burst, or for a group that was just dissolved", () => {
  assertEquals(formed({ uses: queue("a", 4) }), []);
  assertEquals(formed({ uses: queue("a").map((use) => ({ ...use, period: 0 })) }), []);
  assertEquals(formed({ uses: queue("a").filter(({ period }) => period > 1) }), []);
  assertEquals(formed({ uses: queue("a"), banned: [whole("bull:a:")] }), []);
});

Deno.test("decide() demands more of each further move, and waits for a backup", () => {
  assertEquals([0, 10].map((recentMoves) => formed({ uses: queue("a"), recentMoves }).length), [1, 0]);
  assertEquals(formed({ uses: queue("a"), mayMove: false }), []);
});

Deno.test("decide() groups the keys of a database that clients swap by their names", () => {
  assertEquals(formed({ uses: files(1), swapped: [0, 1] }), ['"d*", "i*", "totalInodes" and 1 more']);
  assertEquals(formed({ uses: files(1), swapped: [0, 2] }), ["of database 1"]);
});

Deno.test("decide() chooses a node with room, and refuses a group that is too large or too busy", () => {
  const given = { uses: queue("a", 1_000), stored: keys("bull:a:", 100) };
  for (const free of [[0, 400 * MB], [400 * MB, 0]]) {
    assert(free[Number(decide(situation({ ...given, free })).groups[0]!.place) >>> 31]! > 0);
  }
  assertRefused({ ...given, free: [100 * MB, 100 * MB] }, /room/);
  assertRefused({ ...given, stored: keys("bull:a:", 20_000), free: [2 ** 40, 2 ** 40] }, /too few requests/);
  assertRefused({ uses: [...queue("a"), ...requests((i) => [`bull:a:${i}`], 50_000)] }, /other requests/);
});

Deno.test("decide() narrows a group that doesn't fit to its ids", () => {
  const uses = requests((i) => [`user:${i}`, `user:${i % 10 === 0 ? i + 1 : i}:cart`]);
  assertEquals(formed({ uses }), ['"user:*"']);
  assertEquals(formed({ uses, stored: keys("user:", 100) }), ['"user:ID:*"']);
});

Deno.test("decide() replaces an idle group at the limit, but no busy one", () => {
  const groups = many(AUTOMATIC_GROUPS_MAX, (i) => whole(`${i}:`));
  const savings = groups.map(() => 10_000);
  assertEquals(
    formed({ groups, savings, uses: queue("a") }),
    [...groups.slice(1), whole("bull:a:")].map(describeAutomatic),
  );
  assertEquals(
    formed({ groups, savings, uses: [...queue("a"), ...requests((i) => [`${i}:`])] }),
    groups.map(describeAutomatic),
  );
});

Deno.test("decide() dissolves a group before its node is full, if that helps", () => {
  const given = { groups: [whole("bull:a:")], uses: queue("a", 1_000), stored: keys("bull:a:", 100), mayMove: false };
  const stays = (other: Partial<Situation>) => decide(situation({ ...given, ...other })).groups === given.groups;
  assert(stays({}));
  assertRefused({ ...given, free: [30 * MB, 130 * MB] }, /room/);
  assert(stays({ free: [30 * MB, 30 * MB] }));
  assert(stays({ stored: [...keys("bull:a:", 1), ...keys("cache:", 200)], free: [0, 100 * MB] }));
  assertRefused({ ...given, uses: [...given.uses, ...requests((i) => [`bull:a:${i}`], 50_000)] }, /other requests/);
});

Deno.test("decide() dissolves a group that has grown to be most of the data", () => {
  const given = { groups: [{ ...whole("user:"), names: ["users"] }], uses: signUps(3, 300) };
  assertEquals(formed({ ...given, stored: keys("user:", 0.05) }).length, 1);
  assertRefused({ ...given, stored: keys("user:", 7) }, /share of the data/);
});

Deno.test("decide() ends unused groups together, but not after a lull, and not right after another move", () => {
  const groups = [whole("a:"), { ...whole("b:"), place: ":" }, { names: [], prefixes: [], place: 1, database: 1 }];
  const after = (minutes: number) => ({
    groups,
    savings: groups.map(() => rememberSaving(100_000, minutes * 60_000, 0)),
  });
  assertEquals(formed(after(20)).length, 3);
  assertEquals(decide(situation(after(60))), { groups: [], refusals: [] });
  assertEquals(formed({ ...after(60), recentMoves: 1 }).length, 3);
  assertEquals(formed({ ...after(60), recentMoves: 1, uses: queue("a") }), ['"bull:a:*"']);
});

Deno.test("decide() keeps a group for scripts whose other keys a server doesn't show", () => {
  const count = (isPartial: boolean) =>
    formed({ groups: [whole("a:")], uses: requests((i) => [`a:${i}`], 100, { isPartial }) }).length;
  assertEquals([count(true), count(false)], [1, 0]);
});

Deno.test("thin() keeps the number of requests, and the samples of a quiet application", () => {
  const samples = many(1000, (i) => ({ database: 0, keys: [i < 5 ? "quiet" : "busy", `${i}`], count: i < 5 ? 1 : 50 }));
  const kept = thin(samples, 20);
  assert(kept.length <= 20);
  assertEquals(kept.slice(0, 5), samples.slice(0, 5));
  assertAlmostEquals(kept.reduce((sum, { count }) => sum + count, 0), 5 + 995 * 50, 0.01);
});

Deno.test("freeBytesOf() takes the scarcer of memory and disk", () => {
  const use = (usedBytes: number, limitBytes: number, makesRoom = false) => ({
    usedBytes,
    limitBytes,
    makesRoom,
    isFull: false,
  });
  assertEquals(freeBytesOf({ memory: use(90, 100) }), 10);
  assertEquals(freeBytesOf({ memory: use(110, 100) }), 0);
  assertEquals(freeBytesOf({ memory: use(100, 100, true) }), 25);
  assertEquals(freeBytesOf({ memory: use(90, 0), disk: use(95, 100) }), 5);
  assertEquals(freeBytesOf({ memory: use(100, 100, true), disk: use(1000, 1100) }), 10);
});
