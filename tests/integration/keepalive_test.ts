/** Clients vanish without closing their connections, as when their machine loses power. */
import { assertEquals, assertMatch } from "@std/assert";
import { encode } from "../../core/lib/bytes.ts";
import { TestAuthority } from "../support/certificates.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { NamespaceCluster } from "../support/cluster/namespaces.ts";
import { NAMESPACES, testWith } from "../support/real_servers.ts";
import { until } from "../support/until.ts";

async function addMachine(network: NamespaceCluster): Promise<Machine> {
  const machine = await network.addMachine("a.example");
  await machine.shell("for name in time intvl probes; do echo 1 >/proc/sys/net/ipv4/tcp_keepalive_$name; done");
  return machine;
}

/** Unplugs the machine until its kernel has dropped the test's connections. */
async function vanish(machine: Machine, { gateway }: NamespaceCluster): Promise<void> {
  const lacks = (pattern: string) => () =>
    machine.shell(`all=$(ss -Htno dst ${gateway}); ! echo "$all" | grep -q '${pattern}'`).then(() => true, () => false);
  await until("all replies are acknowledged", lacks("timer:(on"));
  await machine.shell("ip link set eth0 down");
  await until("the connections are dropped", lacks("ESTAB"));
  await machine.shell("ip link set eth0 up");
}

for (const workers of [1, 2]) {
  testWith([NAMESPACES], `vanished clients of all ports take no jobs, with ${workers} workers`, async () => {
    await using network = await NamespaceCluster.create();
    const node = await addMachine(network);
    const { certificate, key, authorities } = await (await TestAuthority.create()).issue([node.host]);
    await Deno.writeTextFile(`${node.disk}/node.crt`, certificate);
    await Deno.writeTextFile(`${node.disk}/node.key`, key);
    const tls = "--set listen_tls=0.0.0.0:6380 --set tls_cert_file=node.crt --set tls_key_file=node.key";
    await node.start(`--host a.example --data node.db --insecure --standalone-port --workers ${workers} ${tls}`)
      .ready();
    using stack = new DisposableStack();
    const options = { hostname: node.host, caCerts: [authorities] };
    const clients = await Promise.all([
      ...[8102, 18102, 18101 + workers].map((port) => Deno.connect({ ...options, port })),
      ...[6380, 16380].map((port) => Deno.connectTls({ ...options, port })),
    ]);
    // A pipeline never gets MOVED.
    for (const client of clients) await stack.use(client).write(encode("PING\r\nBLPOP jobs 0\r\nPING\r\n"));
    const call = async (...args: string[]) => {
      using client = await node.connect();
      return (await client.call(...args)).text;
    };
    const areBlocked = (count: number) => async () =>
      (await call("CLIENT", "LIST")).split("flags=b").length === count + 1;
    await until("all are blocked", areBlocked(clients.length));
    await vanish(node, network);
    await until("none is listed", areBlocked(0));
    await call("RPUSH", "jobs", ..."12345");
    assertEquals(await call("LLEN", "jobs"), "5");
  });
}

testWith([NAMESPACES], "a vanished client of Memcached is dropped", async () => {
  await using network = await NamespaceCluster.create();
  const node = await addMachine(network);
  await node.start("--set data_store=memcached --set listen=0.0.0.0:11211 --insecure").says("is ready");
  using client = await Deno.connect({ hostname: node.host, port: 11211 });
  await client.write(encode("get a\r\n"));
  assertEquals(await client.read(new Uint8Array(100)), "END\r\n".length);
  await vanish(node, network);
});

testWith([NAMESPACES], "a silent client is probed within a minute, even with the kernel's two hours", async () => {
  await using network = await NamespaceCluster.create();
  const node = await network.addMachine("a.example");
  await node.shell("echo 7200 >/proc/sys/net/ipv4/tcp_keepalive_time");
  await node.start("--host a.example --data node.db --insecure").ready();
  using client = await node.connect();
  assertEquals((await client.call("CONFIG", "GET", "tcp-keepalive")).items![1]!.text, "60");
  const isProbed = `ss -Htno sport = :8102 | grep -Eq 'keepalive,([0-9.]+sec|1min),'`;
  await until("the timer is short", () => node.shell(isProbed).then(() => true, () => false));
  assertMatch(node.output, /^(?!.*vanished client)/s);
});
