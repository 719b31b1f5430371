/** The systems that are compared. Each runs on three machines, and suspects a primary after one second. */
import type { TopologyBody } from "../../../core/reports/admin_bodies.ts";
import type { Machine } from "../../support/cluster/machine.ts";
import { fetchJson, pipelineOf, RespPool } from "./clients.ts";

/** A system as a client at one of its machines sees it. */
export interface Member {
  readonly machine: Machine;
  isReady(): Promise<boolean>;
  /** The host of the primary, in this member's view. */
  primary(): Promise<string | undefined>;
  /** A reader and a writer. Each call sends `System.batchSize` requests. */
  readonly clients: readonly (() => Promise<unknown>)[];
  write(key: string, value: string): Promise<unknown>;
  /** Where its Redis commands go; absent if the system has another protocol. */
  redis?(): RespPool;
}

export interface System {
  readonly title: string;
  /** The program that must be installed. */
  readonly program?: string;
  readonly peerPort: number;
  readonly speaksRedis: boolean;
  readonly batchSize: number;
  /** For how long it is saturated before a measurement. A just-in-time compiler needs more than open connections. */
  readonly warmUpMs: number;
  /** `host` is the machine's name or address. `cluster` has all machines by their hosts. */
  start(machine: Machine, host: string, cluster: ReadonlyMap<string, Machine>): Member;
}

const KEYS = Array.from({ length: 16 }, (_, i) => `key${i}`);
const VALUE = "x".repeat(100);

function redisRequests(redis: () => RespPool): Pick<Member, "clients" | "write" | "redis"> {
  const pipelines = [KEYS.map((key) => ["GET", key]), KEYS.map((key) => ["SET", key, VALUE])].map(pipelineOf);
  const clients = pipelines.map((send) => () => send(redis()));
  return { redis, clients, write: (key, value) => redis().call(["SET", key, value]) };
}

const dynomite: System = {
  title: "Dynomite",
  peerPort: 8101,
  warmUpMs: 3_000,
  batchSize: KEYS.length,
  speaksRedis: true,
  start(machine, host, cluster) {
    Deno.writeTextFileSync(`${machine.disk}/secret.txt`, "the-secret-of-a-cluster-in-a-private-network");
    const token = "the-token-of-a-cluster-in-a-private-network";
    // With `--join`, the first node would wait for an existing cluster before it founds one.
    const [first] = cluster.keys();
    const join = host === first ? "" : ` --join ${[...cluster.keys()].join()}`;
    machine.start(
      `--host ${host} --data node.db${join} --secret-file secret.txt --standalone-port --insecure ` +
        `--set admin_token=${token}`,
    );
    const pool = new RespPool(machine.host, machine.port);
    const stats = `http://${machine.host}:${machine.statsPort}`;
    return {
      machine,
      ...redisRequests(() => pool),
      isReady: async () =>
        await machine.isReady() && (await (await fetch(`${stats}/safe_to_stop`)).text()).trim() === "OK",
      async primary() {
        const topology = await fetchJson<TopologyBody>(`${stats}/topology`, undefined, {
          authorization: `Bearer ${token}`,
        });
        return topology.placements?.[0]?.primary?.split(":")[0];
      },
    };
  },
};

const etcd: System = {
  title: "etcd",
  program: "etcd",
  peerPort: 2380,
  warmUpMs: 1_000,
  batchSize: 1,
  speaksRedis: false,
  start(machine, host, cluster) {
    const url = `http://${machine.host}:2379`;
    const peers = [...cluster.keys()].map((peer) => `${peer}=http://${peer}:2380`).join();
    machine.start(
      `--name ${host} --data-dir etcd --initial-cluster ${peers} --initial-advertise-peer-urls http://${host}:2380 ` +
        `--listen-peer-urls http://${machine.host}:2380 --listen-client-urls ${url} --advertise-client-urls ${url} ` +
        "--election-timeout 1000 --heartbeat-interval 100 --pre-vote",
      ["etcd"],
    );
    let members: readonly { readonly ID: string; readonly name?: string }[] = [];
    let turn = 0;
    const nextKey = () => KEYS[turn++ % KEYS.length]!;
    const write = (key: string, value: string) => fetchJson(`${url}/v3/kv/put`, { key: btoa(key), value: btoa(value) });
    return {
      machine,
      clients: [() => fetchJson(`${url}/v3/kv/range`, { key: btoa(nextKey()) }), () => write(nextKey(), VALUE)],
      write,
      async isReady() {
        ({ members } = await fetchJson<{ members: typeof members }>(`${url}/v3/cluster/member/list`, {}));
        return members.every(({ name }) => name !== undefined);
      },
      async primary() {
        const { leader } = await fetchJson<{ leader?: string }>(`${url}/v3/maintenance/status`, {});
        return members.find(({ ID }) => ID === leader)?.name;
      },
    };
  },
};

const redisServer = Deno.env.get("REDIS_SERVER") ?? "redis-server";

const sentinel: System = {
  title: "Redis with Sentinel",
  program: redisServer,
  peerPort: 6379,
  warmUpMs: 1_000,
  batchSize: KEYS.length,
  speaksRedis: true,
  start(machine, host, cluster) {
    const first = [...cluster.keys()][0]!;
    machine.start(
      `--protected-mode no --appendonly yes --repl-diskless-sync-delay 0 --replica-announce-ip ${host}` +
        (host === first ? "" : ` --replicaof ${first} 6379`),
      [redisServer],
    );
    const settings = [
      "resolve-hostnames yes",
      "announce-hostnames yes",
      `monitor main ${first} 6379 2`,
      "down-after-milliseconds main 1000",
      // With the default, a split vote would be repeated only after six minutes.
      "failover-timeout main 3000",
      ...[...cluster.keys()].slice(1).map((replica) => `known-replica main ${replica} 6379`),
    ].map((line) => `sentinel ${line}\n`);
    Deno.writeTextFileSync(`${machine.disk}/sentinel.conf`, `protected-mode no\n${settings.join("")}`);
    const servers = new Map([...cluster].map(([name, { host }]) => [name, new RespPool(host, 6379)]));
    const sentinel = new RespPool(machine.host, 26379);
    let process: Deno.ChildProcess | undefined;
    let master = first;
    return {
      machine,
      ...redisRequests(() => servers.get(master)!),
      async isReady() {
        const { text } = await servers.get(first)!.call(["INFO", "replication"]);
        if (text.match(/state=online/g)?.length !== 2) return false;
        process ??= machine.spawn([redisServer, "sentinel.conf", "--sentinel"]);
        return /status=ok.*slaves=2,sentinels=3/.test((await sentinel.call(["INFO", "sentinel"])).text);
      },
      // The benchmark polls this, so the client follows a failover even if the old master still answers.
      async primary() {
        return master = (await sentinel.call(["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "main"])).items![0]!.text;
      },
    };
  },
};

export const systems: Readonly<Record<string, System>> = { dynomite, etcd, sentinel };
