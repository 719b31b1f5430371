/**
 * What the suite can run against:
 *
 *     cluster  the README's cluster, at a follower, as two of three clients are
 *     redis    Redis itself: shows which tests fail against any server that the runner hasn't started
 */
import { startRedis } from "../support/real_servers.ts";
import { byRole, startCluster } from "../support/stalls.ts";
import { type ExpectedFailures, expectedFailures } from "./expected_failures.ts";

export interface Server extends AsyncDisposable {
  readonly host: string;
  readonly port: number;
}

export interface Target {
  start(): Promise<Server>;
  /** The shell command that replaces `redis-server` in the units that start their own servers. */
  readonly program: string;
  readonly expectedFailures: readonly ExpectedFailures[];
}

const REDIS = "redis-server-8.8";
const pathOf = (file: string) => new URL(file, import.meta.url).pathname;

export const targets: Readonly<Record<string, Target>> = {
  cluster: {
    async start() {
      const cluster = await startCluster(() => "--standalone-port --set enable_debug_command=true");
      const [, { host, port }] = await byRole(cluster);
      return { host, port, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() };
    },
    program: `${Deno.execPath()} run --config ${pathOf("../deno.json")} -A --no-check ${pathOf("./server.ts")}`,
    expectedFailures,
  },
  redis: {
    start: () => startRedis({ program: REDIS, args: ["--enable-debug-command", "yes"] }),
    program: REDIS,
    expectedFailures: [],
  },
};
