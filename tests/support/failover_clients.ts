/**
 * Applications that find another node by themselves, each with the configuration that "Connect your application" in
 * docs/clients/connect.md shows. Those in other languages are tests/frameworks/failover_app.*, and do the same:
 *
 * 1. They run their usual operations, transactions and subscriptions.
 * 2. They add 0, 1, 2, ... to the set `{foo}NAME`, each number until it is acknowledged, and end when `{foo}stop` exists.
 * 3. They get a message once more.
 */
import { assertEquals } from "@std/assert";
import { Cluster as Cluster5, Redis as Redis5 } from "ioredis5";
import { Cluster, Redis } from "ioredis6";
import { createCluster, createSentinel } from "redis6";
import { runTool } from "./run_tool.ts";
import { until } from "./until.ts";

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface Outcome {
  /** Numbers that were acknowledged. */
  readonly written: number;
  /** The longest time between two of them. */
  readonly pauseMs: number;
}

export interface FailoverApp {
  readonly name: string;
  /** Programs and libraries (`packages` of real_servers.ts). */
  readonly needs: readonly string[];
  /** It uses the first of `nodes` as long as it can, or the master of the slot of `foo`. */
  run(nodes: readonly Address[]): Promise<Outcome>;
}

const RETRY_MS = 20;
const APP_MS = 240_000;
const folder = new URL("../frameworks", import.meta.url).pathname;
const pause = () => new Promise((resolve) => setTimeout(resolve, RETRY_MS));

interface Steps {
  add(key: string, number: number): Promise<unknown>;
  exists(key: string): Promise<number>;
  publish(channel: string, message: string): Promise<unknown>;
  /** The messages that its subscriber has got. */
  readonly messages: readonly string[];
}

/** Steps 2 and 3. */
async function goOn(name: string, { add, exists, publish, messages }: Steps): Promise<Outcome> {
  let written = 0;
  let pauseMs = 0;
  const deadline = Date.now() + APP_MS;
  for (let last = performance.now();; await pause()) {
    try {
      await add(`{foo}${name}`, written);
      written++;
      pauseMs = Math.max(pauseMs, performance.now() - last);
      last = performance.now();
      if (await exists("{foo}stop") === 1) break;
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
  await until(`${name} gets messages again`, async () => {
    await publish(name, "again").catch(() => {});
    return messages.includes("again");
  });
  return { written, pauseMs };
}

function ioredis(name: string, connect: (nodes: Address[]) => unknown): FailoverApp {
  return {
    name,
    needs: [],
    async run(nodes) {
      const [client, subscriber] = [0, 1].map(() => connect(structuredClone([...nodes]))) as [Cluster, Cluster];
      using stack = new DisposableStack();
      for (const one of [client, subscriber]) stack.adopt(one.on("error", () => {}), () => one.disconnect());
      const keys = Array.from({ length: 20 }, (_, i) => `${name} ${i}`);
      await Promise.all(keys.map((key) => client.set(key, key)));
      assertEquals(await Promise.all(keys.map((key) => client.get(key))), keys);
      const key = `{${name}}`;
      assertEquals(await client.pipeline().rpush(key, "a", "b").llen(key).exec(), [[null, 2], [null, 2]]);
      assertEquals(await client.blpop(key, 10), [key, "a"]);
      assertEquals(await client.multi().set(`${key}n`, 1).incr(`${key}n`).exec(), [[null, "OK"], [null, 2]]);
      assertEquals(await client.eval("return redis.call('incr', KEYS[1])", 1, `${key}n`), 3);
      const messages: string[] = [];
      await subscriber.on("message", (_, message) => messages.push(message)).subscribe(name);
      await client.publish(name, "hello");
      await until(`${name} gets a message`, () => messages.includes("hello"));
      return await goOn(name, {
        add: (key, number) => client.sadd(key, number),
        exists: (key) => client.exists(key),
        publish: (channel, message) => client.publish(channel, message),
        messages,
      });
    },
  };
}

function nodeRedis(name: string, create: (nodes: Address[]) => unknown): FailoverApp {
  return {
    name,
    needs: [],
    async run(nodes) {
      const client = create([...nodes]) as ReturnType<typeof createCluster>;
      await client.on("error", () => {}).connect();
      try {
        const keys = Array.from({ length: 20 }, (_, i) => `${name} ${i}`);
        await Promise.all(keys.map((key) => client.set(key, key)));
        assertEquals(await Promise.all(keys.map((key) => client.get(key))), keys);
        const key = `{${name}}`;
        assertEquals<unknown>(await client.multi().rPush(key, ["a", "b"]).lLen(key).execAsPipeline(), [2, 2]);
        assertEquals((await client.blPop(key, 10))?.element, "a");
        assertEquals<unknown>(await client.multi().set(`${key}n`, "1").incr(`${key}n`).exec(), ["OK", 2]);
        assertEquals(await client.eval("return redis.call('incr', KEYS[1])", { keys: [`${key}n`] }), 3);
        const messages: string[] = [];
        await client.subscribe(name, (message) => void messages.push(message));
        await client.sSubscribe(name, (message) => void messages.push(message));
        await client.publish(name, "hello");
        await client.sPublish(name, "shard");
        await until(`${name} gets both messages`, () => messages.includes("hello") && messages.includes("shard"));
        return await goOn(name, {
          add: (key, number) => client.sAdd(key, String(number)),
          exists: (key) => client.exists(key),
          publish: (channel, message) => client.publish(channel, message),
          messages,
        });
      } finally {
        await client.destroy();
      }
    },
  };
}

/** A program that gets its name and the nodes as arguments, and prints its `Outcome` as JSON. */
export function programApp(name: string, needs: readonly string[], ...[program, ...args]: string[]): FailoverApp {
  return {
    name,
    needs,
    async run(nodes) {
      const addresses = nodes.map(({ host, port }) => `${host}:${port}`);
      const env = { PYTHONDONTWRITEBYTECODE: "1" };
      const { code, stdout, stderr } = await runTool(program!, [...args, name, ...addresses], "", APP_MS, env);
      if (code !== 0) throw new Error(`${name} ended with ${code}: ${stderr.slice(-4000)}`);
      return JSON.parse(stdout);
    },
  };
}

/** `mode` is a function of failover_app.py. */
export function pythonApp(name: string, mode: string, need = "python3-redis"): FailoverApp {
  const python = need.startsWith("python3-") ? "/usr/bin/python3" : need;
  return programApp(name, [need], python, `${folder}/failover_app.py`, mode);
}

/** Builds failover_app.go as the file `path`. Throws with the compiler's output if that fails. */
export async function buildGoApp(path: string): Promise<void> {
  const env = { GO111MODULE: "off", GOPATH: "/usr/share/gocode", GOCACHE: `${path}.cache`, CGO_ENABLED: "0" };
  const { code, stderr } = await runTool("go", ["build", "-o", path, `${folder}/failover_app.go`], "", APP_MS, env);
  if (code !== 0) throw new Error(`go build: ${stderr}`);
}

export const clusterApps: readonly FailoverApp[] = [
  ioredis("ioredis 5 cluster", (nodes) => new Cluster5(nodes)),
  ioredis("ioredis 6 cluster", (nodes) => new Cluster(nodes)),
  nodeRedis("node-redis 6 cluster", (nodes) =>
    createCluster({
      rootNodes: nodes.map((socket) => ({ socket })),
      topologyRefreshOnReconnectionAttemptStrategy: 100,
    })),
  pythonApp("redis-py 4 cluster", "cluster"),
  pythonApp("redis-py 7 cluster", "cluster", "python-redis-7"),
];

export const sentinelApps: readonly FailoverApp[] = [
  ioredis("ioredis 5 sentinel", (sentinels) => new Redis5({ sentinels, name: "any" })),
  ioredis("ioredis 6 sentinel", (sentinels) => new Redis({ sentinels, name: "any" })),
  nodeRedis("node-redis 6 sentinel", (sentinelRootNodes) => createSentinel({ sentinelRootNodes, name: "mymaster" })),
  pythonApp("redis-py 4 sentinel", "sentinel"),
  pythonApp("redis-py 7 sentinel", "sentinel", "python-redis-7"),
];

/** A plain client of a load balancer, which is the only one of its `nodes`. */
export const balancedApp: FailoverApp = ioredis("ioredis 6 behind HAProxy", ([address]) => new Redis(address!));
