/** Every sample configuration is valid, starts and serves. Tests change only its ports and paths. */
import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { writeCluster } from "../../conf/cluster/write.ts";
import { demoRequest, findPort, isFree, portsOf } from "../../conf/tools/demo/ports.ts";
import { describeSample } from "../../conf/options/sample.ts";
import { parseFlags } from "../../conf/cli/flags.ts";
import { samples } from "../../conf/tools/docs/samples.ts";
import { freePort, freePorts, Program, runProgram, until } from "../support/program.ts";
import { startMemcached, startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";

/** Requests and their replies, by protocol. */
const redis = ["SET a b\r\nGET a\r\n", "+OK\r\n$1\r\nb\r\n"] as const;
const memcached = ["set a 0 0 1\r\nb\r\nget a\r\n", "STORED\r\nVALUE a 0 1\r\nb\r\nEND\r\n"] as const;

/** Starts `text` on free ports and sends it requests. */
async function checkNode(text: string, [requests, replies]: readonly [string, string], enginePort?: number) {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_sample_" });
  try {
    const port = freePort();
    const conf = text
      .replace("127.0.0.1:8102", `127.0.0.1:${port}`)
      .replace("127.0.0.1:8101", `127.0.0.1:${freePort()}`)
      .replace("127.0.0.1:22222", `127.0.0.1:${freePort()}`)
      .replace(/127\.0\.0\.1:(?:6379|11211)/, `127.0.0.1:${enginePort}`)
      .replace("/var/lib/dynomite", folder);
    await Deno.writeTextFile(`${folder}/node.yml`, conf);
    const tested = await runProgram(["-t", "-c", "node.yml"], folder);
    assertEquals(tested.code, 0);
    assertMatch(tested.stderr, /^(not durable: .*\n)?dynomite: configuration file 'node.yml' syntax is valid\n$/);

    await using node = await Program.start(["-c", "node.yml"], folder);
    assertStringIncludes(node.banner, `clients  127.0.0.1:${port}`);
    using connection = await Deno.connect({ hostname: "127.0.0.1", port });
    await connection.write(new TextEncoder().encode(requests));
    const bytes = new Uint8Array(256);
    let received = "";
    while (received.length < replies.length) {
      const count = await connection.read(bytes);
      if (count === null) break;
      received += new TextDecoder().decode(bytes.subarray(0, count));
    }
    assertEquals(received, replies);
    node.kill("SIGTERM");
    assertEquals((await node.ended()).code, 0);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/** Starts the cluster that the sample's command writes, but on this machine and with embedded engines. */
async function checkCluster(text: string, command: string): Promise<void> {
  const { generateCluster, settings } = parseFlags(command.split(" ").slice(1));
  const port = findPort(generateCluster!, freePorts(100) + 1, isFree)!;
  const request = demoRequest(generateCluster!, port);
  const ownSettings = settings.filter(({ key }) => key !== "servers");
  const folder = await Deno.makeTempDir({ prefix: "dynomite_sample_" });
  const nodes: Program[] = [];
  try {
    await Deno.writeTextFile(`${folder}/sample.yml`, text);
    const tested = await runProgram(["-t", "-c", "sample.yml"], folder);
    assertEquals(tested.code, 0);
    assertMatch(
      tested.stderr,
      /^(not fault-tolerant: .*\n)?local only: .*\nnot protected: .*\nsample.yml: dyn_listen: peers .*\ndynomite: .* 'sample.yml' syntax is valid\n$/,
    );
    const written = await writeCluster({ ...request, settings: [...request.settings!, ...ownSettings] }, folder);
    // All at once, because a node waits some seconds for its peers before it is ready.
    const starts = written.map(async ({ path }) => nodes.push(await Program.start(["-c", path], folder)));
    await Promise.allSettled(starts);
    await Promise.all(starts);
    for (const [i, node] of written.entries()) {
      const client = await RespClient.connect(portsOf(node).clients);
      try {
        // Quorum writes fail until the nodes are connected to each other.
        await until("a write is acknowledged", async () => (await client.call("SET", "a", String(i))).text === "OK");
        await until("it is read", async () => (await client.call("GET", "a")).text === String(i));
      } finally {
        client.close();
      }
    }
  } finally {
    for (const node of nodes) node.kill("SIGTERM");
    for (const node of nodes) await node.ended();
    await Deno.remove(folder, { recursive: true });
  }
}

for (const [name, sample] of Object.entries(samples)) {
  const text = describeSample(sample);
  const requests = sample.values.data_store === "memcached" ? memcached : redis;
  const isCluster = sample.command !== undefined;
  const needs = isCluster
    ? []
    : text.includes(":6379")
    ? ["redis-server"]
    : text.includes(":11211")
    ? ["memcached"]
    : [];
  testWith(needs, `conf/${name} is valid, starts and serves`, async () => {
    if (sample.command !== undefined) return await checkCluster(text, sample.command);
    if (needs.length === 0) return await checkNode(text, requests);
    await using server = await (requests === redis ? startRedis() : startMemcached());
    await checkNode(text, requests, server.port);
  });
}
