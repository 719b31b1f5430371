/** Nodes started from configuration files that find each other through a seeds provider. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { RealCluster } from "../support/cluster/real_cluster.ts";
import { DnsServer } from "../support/dns_server.ts";
import { FloridaServer } from "../support/florida_server.ts";
import { dcOneUnlessNamed } from "../support/levels.ts";
import { freePort, runProgram, until } from "../support/program.ts";
import { RespClient } from "../support/resp_client.ts";
import { LOOPBACK_ADDRESSES, testWith } from "../support/real_servers.ts";

/** The source of a seeds provider. Hosts are 127.0.0.1, 127.0.0.2, ... */
interface Source extends AsyncDisposable {
  readonly conf: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** Sets the list. */
  put(hosts: readonly string[]): Promise<void>;
  /** Makes the source unavailable. */
  fail(): Promise<void>;
}

const NAME = "_dynomite.example.test";
const recordsOf = (hosts: readonly string[], port: number) =>
  hosts.map((host) => `${host}:${port}:rack${host.at(-1)}:dc1:0`);

const sources: Readonly<Record<string, (folder: string, peerPort: number) => Source>> = {
  florida_provider(_, peerPort) {
    let hosts: readonly string[] = [];
    const server = new FloridaServer(() => recordsOf(hosts, peerPort));
    let open = true;
    const close = async () => {
      if (open) await server[Symbol.asyncDispose]();
      open = false;
    };
    return {
      conf: ["dyn_seed_provider: florida_provider"],
      environment: { DYNOMITE_FLORIDA_PORT: `${server.port}` },
      put: (given) => Promise.resolve(void (hosts = given)),
      fail: close,
      [Symbol.asyncDispose]: close,
    };
  },
  "dns_provider, TXT": (_, peerPort) =>
    dnsSource("TXT", (hosts) => recordsOf(hosts, peerPort).map((record) => [record])),
  "dns_provider, A": () => dnsSource("A", (hosts) => hosts),
  file_provider(folder, peerPort) {
    const path = `${folder}/seeds.txt`;
    return {
      conf: ["dyn_seed_provider: file_provider", `dyn_seed_file: ${path}`],
      environment: {},
      put: (hosts) => Deno.writeTextFile(path, recordsOf(hosts, peerPort).join("\n")),
      fail: () => Deno.remove(path),
      [Symbol.asyncDispose]: () => Promise.resolve(),
    };
  },
};

function dnsSource<T>(type: "TXT" | "A", zone: (hosts: readonly string[]) => readonly T[]): Source {
  const server = new DnsServer();
  const { ipAddr, port } = server.address;
  return {
    conf: ["dyn_seed_provider: dns_provider"],
    environment: { DYNOMITE_DNS_NAME: NAME, DYNOMITE_DNS_TYPE: type, DYNOMITE_DNS_SERVER: `${ipAddr}:${port}` },
    put: (hosts) => Promise.resolve(void server.zones.set(NAME, { [type]: zone(hosts) })),
    fail: () => Promise.resolve(void (server.mode = "fails")),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

/** Starts a node and connects a client. */
async function startNode(
  cluster: RealCluster,
  host: string,
  peerPort: number,
  source: Source,
  position: readonly string[] = [`rack: rack${host.at(-1)}`, "tokens: 0"],
) {
  const node = cluster.add({ name: host });
  node.env = source.environment;
  const options = { dyn_listen: `${host}:${peerPort}`, datacenter: "dc1", gos_interval: 100 };
  const lines = [...position, ...source.conf];
  await node.configure({ ...dcOneUnlessNamed(lines), ...options }, lines).startFromFile();
  const client = await node.connect();
  return {
    call: async (...args: string[]) => (await client.call(...args)).text,
    /** Stops the node with SIGTERM and returns its log. */
    async stop(): Promise<string> {
      client.close();
      assertEquals(await node.stop(), 0, node.output);
      return node.process.stderr;
    },
  };
}

for (const [name, open] of Object.entries(sources)) {
  testWith(
    [LOOPBACK_ADDRESSES],
    `${name}: two nodes find each other, a third joins, and all keep working without the provider`,
    async () => {
      await using cluster = new RealCluster();
      const peerPort = freePort();
      await using source = open(cluster.folder, peerPort);
      await source.put(["127.0.0.1", "127.0.0.2"]);
      const start = (host: string) => startNode(cluster, host, peerPort, source);
      const one = await start("127.0.0.1");
      const two = await start("127.0.0.2");
      let writes = 0;
      const arrives = async (from: typeof one, to: typeof one) => {
        const value = String(++writes);
        assertEquals(await from.call("SET", "k", value), "OK");
        return await to.call("GET", "k") === value;
      };
      await until("a write to the first is at the second", () => arrives(one, two));
      await until("a write to the second is at the first", () => arrives(two, one));
      // The third node knows the others, but isn't in their list yet.
      const three = await start("127.0.0.3");
      await until("a write to the third is at the first", () => arrives(three, one));
      await one.call("SET", "early", "1");
      await source.put(["127.0.0.1", "127.0.0.2", "127.0.0.3"]);
      await until("a write to the first is at the third", () => arrives(one, three));
      await until("a write to the second is at the third", () => arrives(two, three));
      // It used the ring of the others before it was in their list. Now it has a copy of all keys. From A records,
      // the nodes don't know each other's racks, so they can't share logs: it reads its own data when all have connected.
      const hasCopy = async () =>
        name === "dns_provider, A"
          ? await three.call("GET", "early") === ""
          : /datastore_keys:2/.test(await three.call("INFO", "dynomite"));
      await until("the third has a copy, if it can", hasCopy);
      await source.fail();
      // Many polls fail within this time.
      const later = Date.now() + 500;
      await until("the polls have failed", async () => await arrives(one, two) && Date.now() > later);
      assert(await arrives(one, three));
      const log = await one.stop();
      assertStringIncludes(log, `joined: 127.0.0.2:${peerPort}`);
      assertStringIncludes(log, `joined: 127.0.0.3:${peerPort}`);
      // Each reason is logged once: the connection was reset, and then refused.
      const failures = log.match(/failed: .*; retrying; known peers: 2/g)!;
      assertEquals(failures.length, new Set(failures).size, log);
      await three.stop();
      await two.stop();
    },
  );
}

testWith(
  [LOOPBACK_ADDRESSES],
  "dns_provider, A, with gossip: the nodes announce their racks and tokens",
  async () => {
    await using cluster = new RealCluster();
    const peerPort = freePort();
    await using source = dnsSource("A", (hosts) => hosts);
    const hosts = ["127.0.0.1", "127.0.0.2", "127.0.0.3"] as const;
    await source.put(hosts);
    // Both racks acknowledge each write.
    const common = ["enable_gossip: true", "write_consistency: dc_quorum"];
    const start = (host: string, rack: string, token: number) =>
      startNode(cluster, host, peerPort, source, [`rack: ${rack}`, `tokens: ${token}`, ...common]);
    const one = await start(hosts[0], "r1", 0);
    const two = await start(hosts[1], "r1", 2147483648);
    const three = await start(hosts[2], "r2", 0);
    let batch = 0;
    /** Writes 30 keys and returns how many each node got. */
    const shares = async () => {
      const size = async (node: typeof one) =>
        Number(/datastore_keys:([0-9]+)/.exec(await node.call("INFO", "dynomite"))?.[1] ?? 0);
      const sizes = () => Promise.all([one, two, three].map(size));
      const before = await sizes();
      batch++;
      for (let i = 0; i < 30; i++) await one.call("SET", `${batch}/${i}`, "v");
      return (await sizes()).map((size, i) => size - before[i]!);
    };
    // The two nodes of the first rack share the keys; the node of the second rack has all.
    await until("the ring has the announced tokens", async () => {
      const [first, second, third] = await shares();
      return first! > 0 && first! < 30 && first! + second! === 30 && third === 30;
    }, 90_000);
    await source.fail();
    const log = await one.stop();
    assertStringIncludes(log, `127.0.0.2:${peerPort} (dc1/r1, token 2147483648)`);
    assertEquals(/dc1\/127\.0\.0\.\d is new/.test(log), false, log);
    await two.stop();
    await three.stop();
  },
);

Deno.test("a daemon starts and serves while its provider is unavailable", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_seeds_" });
  const floridaPort = String(freePort());
  Deno.env.set("DYNOMITE_FLORIDA_PORT", floridaPort);
  try {
    const port = freePort();
    const lines = [
      ...[`listen: 127.0.0.1:${port}`, `dyn_listen: 127.0.0.1:${freePort()}`, `stats_listen: 127.0.0.1:${freePort()}`],
      ...["tokens: 0", "servers: [embedded]", "dyn_seed_provider: florida_provider"],
    ];
    await Deno.writeTextFile(`${folder}/node.yml`, `dyn_o_mite:\n${lines.map((line) => `  ${line}\n`).join("")}`);
    const { code, stderr } = await runProgram(["-d", "-c", "node.yml", "-p", "pid", "-o", "log"], folder);
    assertEquals(code, 0, stderr);
    const client = await RespClient.connect(port);
    assertEquals((await client.call("SET", "k", "v")).text, "OK");
    client.close();
    Deno.kill(Number(await Deno.readTextFile(`${folder}/pid`)), "SIGTERM");
    await until("the daemon has stopped", () => Deno.stat(`${folder}/pid`).then(() => false, () => true));
    assertStringIncludes(
      await Deno.readTextFile(`${folder}/log`),
      `warn: florida_provider http://127.0.0.1:${floridaPort}/REST/v1/admin/get_seeds failed: connection refused; ` +
        "retrying; known peers: 0",
    );
  } finally {
    Deno.env.delete("DYNOMITE_FLORIDA_PORT");
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("a node doesn't start with an invalid environment variable, and names it", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_seeds_" });
  const bad = [
    [
      "florida_provider",
      "DYNOMITE_FLORIDA_PORT",
      "http",
      'environment variable DYNOMITE_FLORIDA_PORT: expected an integer from 1 to 65535, got "http"',
    ],
    [
      "florida_provider",
      "DYNOMITE_FLORIDA_REQUEST",
      "PUT /",
      'DYNOMITE_FLORIDA_REQUEST: expected a request line such as GET /seeds HTTP/1.1, got "PUT /"',
    ],
    [
      "dns_provider",
      "DYNOMITE_DNS_TYPE",
      "SRV",
      'DYNOMITE_DNS_TYPE: expected one of TXT, A, AAAA, got "SRV"',
    ],
  ] as const;
  try {
    for (const [provider, variable, value, text] of bad) {
      const lines = ["listen: 127.0.0.1:8102", "dyn_listen: 127.0.0.1:8101", "tokens: 0", "servers: [embedded]"];
      const all = [...lines, `dyn_seed_provider: ${provider}`];
      await Deno.writeTextFile(`${folder}/node.yml`, `dyn_o_mite:\n${all.map((line) => `  ${line}\n`).join("")}`);
      Deno.env.set(variable, value);
      const end = await runProgram(["-c", "node.yml"], folder).finally(() => Deno.env.delete(variable));
      assertEquals(end.code, 1);
      assertStringIncludes(end.stderr, text);
    }
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
