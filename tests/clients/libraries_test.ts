/**
 * Client libraries in Java, Go and Python. Each uses its features, and then writes while its node is killed. Requests
 * may fail meanwhile, but the same client must recover, and find every acknowledged write. Redis must pass the same
 * test.
 */
import { assert, assertEquals } from "@std/assert";
import { setTimeout as sleep } from "node:timers/promises";
import { LOOPBACK_ADDRESSES, testWith } from "../support/real_servers.ts";
import { answerTo, HANG_MS, until } from "../support/until.ts";
import { Application } from "./application.ts";
import { type Deployment, REDIS, startNodes, startPlainRedis } from "./deployments.ts";
import { isBuilt, programs } from "./programs.ts";

/** Acknowledged writes of each scenario before the kill, and after it. */
const WRITES = 5;
const PAUSE_MS = 200;
/** A write that was sent to a killed node may wait for its library's timeout. The next one starts after this time. */
const OVERLAP_MS = 2_000;

class Writer implements Disposable {
  readonly acknowledged: number[] = [];
  #lastError: unknown;
  #isOn = true;
  #round = { writes: 0 };

  constructor(readonly app: Application, readonly scenario: string) {}

  async run(): Promise<void> {
    while (this.#isOn) {
      const round = this.#round;
      const write = this.app.write(this.scenario).then((number) => {
        this.acknowledged.push(number);
        round.writes++;
      }, (error) => this.#lastError = error);
      await Promise.race([write, sleep(OVERLAP_MS)]);
      await sleep(PAUSE_MS);
    }
  }
  /** Waits for writes that start from now on. */
  async progress(): Promise<void> {
    const round = this.#round = { writes: 0 };
    await this.#until("writes", () => round.writes >= WRITES);
  }
  async verify(): Promise<void> {
    const expected = [...this.acknowledged];
    let stored: number[] | undefined;
    // A library's pool can still have connections to the killed node. The first answer must be right.
    await this.#until("reads", async () => {
      stored = await answerTo("a read", this.app.read(this.scenario)).catch((error) => void (this.#lastError = error));
      return stored !== undefined;
    });
    assertEquals(expected.filter((number) => !stored!.includes(number)), [], "lost writes");
  }
  #until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    return until(`${this.scenario} ${what}`, condition, 2 * HANG_MS).catch(({ message }) => {
      throw new Error(`${message}; the last error: ${this.#lastError}`);
    });
  }
  [Symbol.dispose](): void {
    this.#isOn = false;
  }
}

async function runScenarios(test: Deno.TestContext, deployment: Deployment): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const writers = programs.filter(isBuilt).flatMap((program) => {
    const app = stack.use(new Application(program, deployment.env));
    return program.scenarios.map((scenario) => stack.use(new Writer(app, scenario)));
  });
  const passing = new Set(writers);
  const forEach = async (what: string, fn: (writer: Writer) => Promise<void>) => {
    for (const writer of passing) {
      if (await test.step(`${writer.scenario} ${what}`, () => fn(writer))) continue;
      passing.delete(writer);
      console.log(writer.app.log);
    }
  };
  await forEach("works", ({ app, scenario }) => answerTo("the check", app.check(scenario)));
  for (const writer of passing) void writer.run();
  await Promise.all([...passing].map((writer) => writer.progress()));
  await deployment.kill();
  const recoveries = new Map(
    [...passing].map((writer) => [writer, writer.progress().finally(() => writer[Symbol.dispose]())]),
  );
  // The steps report the errors.
  void Promise.allSettled(recoveries.values());
  await forEach("recovers from a kill, and has lost no write", async (writer) => {
    await recoveries.get(writer);
    await writer.verify();
  });
  assert(passing.size === writers.length, "a scenario has failed");
}

function testOn(name: string, need: string, start: (stack: AsyncDisposableStack) => Promise<Deployment>): void {
  testWith([need], `client libraries on ${name}`, async (test) => {
    await using stack = new AsyncDisposableStack();
    const deployment = await start(stack);
    await deployment.explain(() => runScenarios(test, deployment));
  }, { sanitizeOps: false, sanitizeResources: false });
}

for (const { scenarios } of programs.filter((program) => !isBuilt(program))) {
  Deno.test.ignore(`${scenarios.join(", ")} (skipped: missing the libraries of \`deno task test:install\`)`, () => {});
}
if (programs.some(isBuilt)) {
  testOn("Redis", REDIS, startPlainRedis);
  testOn("three nodes", LOOPBACK_ADDRESSES, (stack) => startNodes(stack, 3));
  testOn("six nodes", LOOPBACK_ADDRESSES, (stack) => startNodes(stack, 6));
}
