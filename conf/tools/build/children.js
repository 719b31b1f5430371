// @ts-check
/** What Node.js and Bun import from the npm package. children.d.ts describes it. */
import { randomInt, randomUUID } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { spawnProgram } from "./spawn.js";

/** @import { ChildCluster, ChildNode, StartOptions, Stoppable } from "./children.d.ts" */

const HOST = "127.0.0.1";
/** Each node has the ports for clients, cluster clients, peers and statistics, in this order. */
const PORTS = 4;
const READY_MS = 60_000;
const LOG_LINES = 20;

/** @param {number} port */
function isFree(port) {
  const server = createServer();
  return new Promise((resolve) =>
    server.on("error", () => resolve(false)).listen(port, HOST, () => server.close(() => resolve(true)))
  );
}
/** Finds free ports below the ephemeral range, so that the ports of a killed node stay free. */
async function findPorts() {
  for (let attempt = 0; attempt < 100; attempt++) {
    const first = PORTS * randomInt(2_500, 8_000);
    if ((await Promise.all(Array.from({ length: PORTS }, (_, i) => isFree(first + i)))).every(Boolean)) return first;
  }
  throw new Error(`no free ports on ${HOST}`);
}

/**
 * Queries /readyz without `fetch`, which may use a proxy or be mocked by the application's tests.
 *
 * @param {number} port
 * @returns {Promise<string | undefined>} why the node isn't ready
 */
function whyNotReady(port) {
  let text = "";
  const socket = connect(port, HOST, () => socket.write("GET /readyz HTTP/1.0\r\n\r\n"));
  socket.on("data", (bytes) => text += bytes).on("error", ({ message }) => text = message);
  socket.setTimeout(READY_MS, () => socket.destroy(new Error("no response")));
  return new Promise((resolve) =>
    socket.on("close", () => resolve(/^\S+ 200 /.test(text) ? undefined : text.trim().split("\n").at(-1)))
  );
}

/**
 * @param {number} port
 * @param {readonly string[]} flags
 * @param {StartOptions} given
 */
function createNode(port, flags, { options = {}, onLog }) {
  const settings = Object.entries({ redis_cluster_port_offset: 1, ...options })
    .map(([key, value]) => `--set=${key}=${Array.isArray(value) ? JSON.stringify(value) : value}`);
  const args = [`--host=${HOST}:${port + 2}`, `--port=${port}`, `--stats-port=${port + 3}`, ...flags, ...settings];
  // These variables may describe a real cluster.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("DYNOMITE_")));
  /** @type {ReturnType<typeof spawnProgram> | undefined} */
  let child;
  /** @type {Promise<unknown>} */
  let ended = Promise.resolve();
  return {
    host: HOST,
    port,
    url: `redis://${HOST}:${port}`,
    statsUrl: `http://${HOST}:${port + 3}`,
    isRunning: () => child !== undefined,
    async kill() {
      child?.kill("SIGKILL");
      await ended;
    },
    async restart() {
      child?.stdin?.end();
      await ended;
      const started = child = spawnProgram([...args, "--stop-with-stdin"], "pipe", env);
      /** @type {string[]} */
      const log = [];
      createInterface({ input: /** @type {import("node:stream").Readable} */ (started.stderr) }).on("line", (line) => {
        if (log.push(line) > LOG_LINES) log.shift();
        onLog?.(line);
      });
      started.on("error", ({ message }) => log.push(message));
      ended = new Promise((resolve) => started.on("close", () => resolve(child = undefined)));
      const banner = new Promise((resolve) => started.stdout?.on("data", resolve));
      if (!await Promise.race([banner, ended])) throw new Error(`the node failed to start:\n${log.join("\n")}`);
    },
  };
}

/**
 * @param {StartOptions & { readonly nodes?: number }} given
 * @returns {Promise<ChildCluster>}
 */
export async function startCluster({ nodes: count = 3, ...given } = {}) {
  if (!Number.isInteger(count) || count < 1) throw new RangeError(`nodes: expected an integer from 1, got ${count}`);
  const [folder, secret] = [await mkdtemp(join(tmpdir(), "dynomite_")), randomUUID()];
  /** @type {ReturnType<typeof createNode>[]} */
  const nodes = [];
  const stop = async () => {
    await Promise.all(nodes.map((node) => node.kill()));
    await rm(folder, { recursive: true, force: true });
  };
  const ready = async () => {
    for (const end = Date.now() + READY_MS;; await sleep(50)) {
      const reasons = await Promise.all(
        nodes.filter((node) => node.isRunning()).map(({ port }) => whyNotReady(port + 3)),
      );
      const reason = reasons.find((reason) => reason !== undefined);
      if (reason === undefined) return;
      if (Date.now() > end) throw new Error(`the cluster isn't ready: ${reason}`);
    }
  };
  try {
    for (let i = 0; i < count; i++) {
      const joining = nodes.slice(0, 1).map(({ port }) => `--join=${HOST}:${port + 2}`);
      const flags = [`--data=${join(folder, `${i}.db`)}`, ...count > 1 ? [`--secret=${secret}`] : [], ...joining];
      nodes.push(createNode(await findPorts(), flags, given));
      await nodes[i]?.restart();
    }
    await ready();
  } catch (error) {
    await stop();
    throw error;
  }
  return { nodes, ready, stop, [Symbol.asyncDispose]: stop };
}

/**
 * @param {StartOptions} given
 * @returns {Promise<ChildNode & Stoppable>}
 */
export async function startNode(given = {}) {
  const { nodes: [node], stop } = await startCluster({ ...given, nodes: 1 });
  return { .../** @type {ChildNode} */ (node), stop, [Symbol.asyncDispose]: stop };
}
