/**
 * The source files that one request runs through, from the client's socket to the datastore and back. Each is a hop
 * that a reader has to follow and V8 has to inline, so their number is limited. V8's precise coverage counts every
 * function, also getters.
 */
import { assert, assertEquals } from "@std/assert";
import { Session } from "node:inspector";
import { defaultConf } from "../../conf/options/mod.ts";
import type { JoinedNode } from "../../conf/setup/join/joined_node.ts";
import { SLOT } from "../../core/contracts/request_guard.ts";
import { encode } from "../../core/lib/bytes.ts";
import { startNode } from "../../mod.ts";
import { type MemoryListener, MemoryNetwork } from "../support/memory_transport.ts";
import { settled } from "../support/settled.ts";
import { SimClock } from "../support/sim_clock.ts";
import { takeCommand } from "../support/stub_engine.ts";
import { CLIENT_PORT } from "../support/sim_world.ts";
import { Regions } from "./homes/regions.ts";
import { Machine } from "./operator/machine.ts";
import { captureConsole } from "./operator/simulate.ts";

const FILES_MAX = 23;
const GET = encode("*2\r\n$3\r\nGET\r\n$3\r\nkey\r\n");
const SET = encode("*3\r\n$3\r\nSET\r\n$3\r\nkey\r\n$5\r\nvalue\r\n");
const REPLY = "$5\r\nvalue\r\n";
const root = new URL("../../", import.meta.url).href;

interface ScriptCoverage {
  readonly url: string;
  readonly functions: readonly { readonly ranges: readonly { readonly count: number }[] }[];
}

class Coverage implements Disposable {
  readonly #session = new Session();

  constructor() {
    this.#session.connect();
    this.#session.post("Profiler.enable");
    this.#session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: false });
  }
  /** Returns the program's source files of which a function ran since the last call. */
  async take(): Promise<string[]> {
    const scripts = await new Promise<readonly ScriptCoverage[]>((resolve, reject) => {
      this.#session.post(
        "Profiler.takePreciseCoverage",
        (error: Error | null, coverage: { readonly result: readonly ScriptCoverage[] }) => {
          if (error === null) resolve(coverage.result);
          else reject(error);
        },
      );
    });
    return scripts
      .filter(({ url }) => url.startsWith(root) && !url.startsWith(`${root}tests/`))
      .filter(({ functions }) => functions.some(({ ranges }) => ranges[0]!.count > 0))
      .map(({ url }) => url.slice(root.length))
      .sort();
  }
  [Symbol.dispose](): void {
    this.#session.disconnect();
  }
}

/** Replies to each command with REPLY. */
async function serveEngine(listener: MemoryListener): Promise<void> {
  for (;;) {
    const connection = await listener.accept();
    (async () => {
      const buffer = new Uint8Array(1024);
      let text = "";
      for (let count; (count = await connection.read(buffer)) !== null;) {
        text += new TextDecoder().decode(buffer.subarray(0, count));
        for (let found; (found = takeCommand(text)) !== undefined; text = found.rest) {
          await connection.write(encode(REPLY));
        }
      }
    })().catch(() => {});
  }
}

Deno.test(`a GET at DC_ONE runs through at most ${FILES_MAX} files`, async () => {
  using coverage = new Coverage();
  const network = new MemoryNetwork();
  const clock = new SimClock();
  const engine = network.listen({ kind: "tcp", host: "10.0.0.2", port: 6379 });
  const serving = serveEngine(engine).catch(() => {});
  const listen = { kind: "tcp", host: "10.0.0.1", port: 8102 } as const;
  const server = { kind: "tcp", host: "10.0.0.2", port: 6379, name: "engine" } as const;
  const conf = { ...defaultConf(), listen, dynListen: { ...listen, port: 8101 }, server, insecure: true };
  const node = await startNode(conf, { transport: network, clock, servesStats: false });
  const client = await network.connect(listen, 1000);
  const get = async () => {
    await client.write(GET);
    const reply = new Uint8Array(100);
    const count = await client.read(reply);
    await settled();
    return new TextDecoder().decode(reply.subarray(0, count!));
  };
  // The first requests open connections and grow buffers.
  for (let i = 0; i < 4; i++) assertEquals(await get(), REPLY);
  await coverage.take();
  assertEquals(await get(), REPLY);
  const files = await coverage.take();

  client.close();
  engine.close();
  let hasStopped = false;
  node.stop().then(() => hasStopped = true);
  await clock.until(() => hasStopped);
  await serving;
  assert(files.includes("core/coordinator/planner.ts"), "coverage was recorded");
  assert(files.length <= FILES_MAX, `${files.length} files:\n${files.join("\n")}`);
});

/** The most files that a request runs through on all three nodes together, by the role of its client's node. */
const CLUSTER_PATHS = [
  { name: "GET", request: GET, reply: REPLY, filesMax: { primary: 132, follower: 134 } },
  { name: "SET", request: SET, reply: "+OK\r\n", filesMax: { primary: 160, follower: 159 } },
] as const;
/** A file counts if it runs for this many requests in a row, which leaves out the timers. */
const REPEATS = 12;

/** Its node tells a watchdog of each request, as a real one does. Its links have no TLS. */
class GuardedMachine extends Machine {
  protected override join(...[flags, parts, machine]: Parameters<typeof JoinedNode.start>): Promise<JoinedNode> {
    const watchdog = { memory: new SharedArrayBuffer(SLOT.bytes), beat() {}, report() {} };
    return super.join(flags, parts, { ...machine, watchdog });
  }
}
class ReadmeCluster extends Regions {
  override addMachine(): Machine {
    this.machines.push(new GuardedMachine(`10.0.0.${this.machines.length + 1}`, this));
    return this.machines.at(-1)!;
  }
}

Deno.test("requests to the README's cluster run through a limited number of files", async () => {
  using coverage = new Coverage();
  using _output = captureConsole(() => {});
  const world = new ReadmeCluster({});
  const excesses: string[] = [];
  const run = async () => {
    for (let i = 0; i < 3; i++) await world.add("dc1");
    await world.settle();
    for (const { name, request, reply, filesMax } of CLUSTER_PATHS.toReversed()) {
      for (const role of ["primary", "follower"] as const) {
        const { host } = world.machines.find(({ node }) =>
          (node!.logs.status.firstPrimary === node!.topology.local) === (role === "primary")
        )!;
        const client = await world.network.connect({ kind: "tcp", host, port: CLIENT_PORT }, 1000);
        const send = async () => {
          for (let sent = 0; sent < request.length;) sent += await client.write(request.subarray(sent));
          const bytes = new Uint8Array(reply.length);
          for (let count = 0; count < bytes.length;) count += (await client.read(bytes.subarray(count)))!;
          assertEquals(new TextDecoder().decode(bytes), reply);
          await world.sleep(1);
          return new Set(await coverage.take());
        };
        // The first requests grow buffers.
        for (let i = 0; i < 4; i++) await send();
        let files = await send();
        for (let i = 1; i < REPEATS; i++) files = files.intersection(await send());
        client.close();
        assert(files.has("core/node/stalls/stall_guard.ts"), "coverage was recorded");
        if (files.size <= filesMax[role]) continue;
        excesses.push(`${name} at the ${role}: ${files.size} files instead of ${filesMax[role]}`, ...files);
      }
    }
  };
  await world.check(run(), 600_000);
  assert(excesses.length === 0, excesses.join("\n"));
});
