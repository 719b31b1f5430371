/** TLS between nodes: with certificates (`tls_ca_file`), or with a key that they share (`pem_key_file`). */
import { generateKeyPairSync } from "node:crypto";
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import type { Conf } from "../../conf/options/schema.ts";
import { decodeLatin1, encode } from "../../core/lib/bytes.ts";
import { deriveIdentity } from "../../core/system/certificate.ts";
import { silentLogger } from "../../core/system/logger.ts";
import { DenoTransport } from "../../core/net/deno_transport.ts";
import { Tls } from "../../core/net/tls.ts";
import { TlsTransport } from "../../core/net/tls_transport.ts";
import { CertificateFolder, type IssuedFiles, TestAuthority } from "../support/certificates.ts";
import { DC_ONE } from "../support/levels.ts";
import { freePort, until } from "../support/program.ts";
import { RecordingLogger } from "../support/recording_logger.ts";
import { RecordingTransport } from "../support/recording_transport.ts";
import { RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode, type TestNode } from "../support/test_node.ts";

const authority = await TestAuthority.create();
const anyPort = { kind: "tcp", host: "127.0.0.1", port: 0 } as const;
const REQUEST = "   $2014$ 1 3 0 1 1 *1 d *14\r\n*1\r\n$4\r\nPING\r\n";

/** One rack for each of the settings. */
async function startRacks(settings: readonly Partial<Conf>[], logger = new RecordingLogger()) {
  const places = settings.map((_, i) => {
    return { name: `${i}`, host: "127.0.0.1", port: freePort(), rack: `rack${i}`, datacenter: "dc1", tokens: [0] };
  });
  const transport = new RecordingTransport(places.map(({ port }) => port));
  const nodes = await Promise.all(places.map(({ port, rack, datacenter, tokens }, i) => {
    const dynListen = { kind: "tcp", host: "127.0.0.1", port } as const;
    const dynSeeds = places.filter((place) => place.port !== port);
    const conf = { dynListen, rack, datacenter, tokens, dynSeeds, secureServerOption: "all", ...settings[i]! } as const;
    return startEmbeddedNode({ ...DC_ONE, ...conf }, { transport, logger });
  }));
  return { nodes, transport, logger, port: places[0]!.port };
}

const isConnected = (nodes: readonly TestNode[]) =>
  nodes.every(({ running: { node } }) => node.peers.list().every((peer) => peer.up && !peer.legacy));

Deno.test("nodes with certificates replicate, and their traffic shows no key and no value", async () => {
  await using folder = new CertificateFolder();
  const settings = await Promise.all(["a", "b"].map(async (name) => {
    const { authorities, ...files } = folder.write(name, await authority.issue());
    return { ...files, tlsCaFile: authorities };
  }));
  const { nodes, transport } = await startRacks(settings);
  await using first = nodes[0]!;
  await using second = nodes[1]!;
  await until("they are connected", () => isConnected(nodes));
  using client = await RespClient.connect(first.port);
  assertEquals((await client.call("SET", "secret-key", "secret-value")).text, "OK");
  using other = await RespClient.connect(second.port);
  await until("the write is replicated", async () => (await other.call("GET", "secret-key")).text === "secret-value");
  const traffic = decodeLatin1(transport.recorded);
  assert(traffic.length > 1000, "the traffic was recorded");
  assert(!traffic.includes("secret") && !traffic.includes("$2014$"), "a message is readable");
});

Deno.test("a node with tls_ca_file refuses others without a valid certificate, and says why", async () => {
  await using folder = new CertificateFolder();
  const { authorities, ...files } = folder.write("a", await authority.issue());
  const { nodes: [node], logger, port } = await startRacks([{ ...files, tlsCaFile: authorities }]);
  await using _ = node!;
  /** What a caller gets from a request to the peer port. */
  const ask = async (of?: TestAuthority, days?: number) => {
    const { certificate: cert, key } = of === undefined ? {} : await of.issue([], days);
    const options = { hostname: "127.0.0.1", port, caCerts: [authority.certificate], cert, key };
    const connection = await Deno.connectTls(options as Deno.ConnectTlsOptions & Deno.TlsCertifiedKeyPem);
    return await replyOf(connection);
  };
  assert((await ask(authority)).includes("+PONG"));
  assertEquals(await ask(), "");
  assertEquals(await ask(await TestAuthority.create()), "");
  assertEquals(await ask(authority, -1), "");
  assertEquals(await replyOf(await Deno.connect({ port })), "");
  const refused = "warn: connection from 127.0.0.1 refused:";
  assertEquals(logger.lines.filter((line) => line.startsWith(refused)).map((line) => line.replace(/ on .*/, "")), [
    `${refused} it has no certificate`,
    `${refused} its certificate (CN=test node) isn't signed by a trusted CA`,
    `${refused} its certificate expired`,
    `${refused} it doesn't use TLS`,
  ]);
});

Deno.test("with allow_c_peers, a node with tls_ca_file accepts others with and without TLS", async () => {
  await using folder = new CertificateFolder();
  const { authorities, ...files } = folder.write("a", await authority.issue());
  const first = { ...files, tlsCaFile: authorities, allowLegacyPeers: true, secureServerOption: "none" } as const;
  // The other one has no certificate yet.
  const { nodes, port } = await startRacks([first, { secureServerOption: "none" }]);
  await using _ = nodes[0]!;
  await using __ = nodes[1]!;
  await until("they are connected", () => isConnected(nodes));
  const { certificate: cert, key } = await authority.issue();
  const options = { hostname: "127.0.0.1", port, caCerts: [authority.certificate], cert, key };
  const connection = await Deno.connectTls(options as Deno.ConnectTlsOptions & Deno.TlsCertifiedKeyPem);
  assert((await replyOf(connection)).includes("+PONG"));
});

async function replyOf(connection: Deno.Conn): Promise<string> {
  using _ = connection;
  try {
    await connection.write(encode(REQUEST));
    const bytes = new Uint8Array(1024);
    return decodeLatin1(bytes, 0, await connection.read(bytes) ?? 0);
  } catch {
    return "";
  }
}

Deno.test("a connection to a node whose certificate is for another host, or has expired, is refused", async () => {
  const logger = new RecordingLogger();
  const own = new TlsTransport(new DenoTransport(), new Tls(await authority.issue()), logger);
  const connectTo = async (files: IssuedFiles) => {
    const listener = await new TlsTransport(new DenoTransport(), new Tls(files), silentLogger).listen(anyPort);
    const accepting = listener.accept();
    try {
      (await own.connect(listener.address, 5_000)).close();
    } finally {
      (await accepting).close();
      listener.close();
    }
  };
  const reason = "its certificate is for IP Address:10.0.0.9, not for 127.0.0.1";
  await assertRejects(() => authority.issue(["10.0.0.9"]).then(connectTo), Error, reason);
  await assertRejects(() => authority.issue(undefined, -1).then(connectTo), Error, "its certificate expired on");
  assertEquals(logger.lines.length, 2);
});

Deno.test("a connection that ends with its handshake ends on both sides", async () => {
  const transport = new TlsTransport(new DenoTransport(), new Tls(await authority.issue(["10.0.0.9"])), silentLogger);
  const listener = await transport.listen(anyPort);
  const accepting = listener.accept();
  await assertRejects(() => transport.connect(listener.address, 5_000), Error, "not for 127.0.0.1");
  const accepted = await accepting;
  await assertRejects(() => accepted.read(new Uint8Array(1)), Error, "closed by the other side");
  listener.close();
});

Deno.test("a node whose certificate has the wrong name is reported, and answers with the data of the others", async () => {
  await using folder = new CertificateFolder();
  const settings = await Promise.all([undefined, undefined, ["10.0.0.9"]].map(async (hosts, i) => {
    const { authorities, ...files } = folder.write(`${i}`, await authority.issue(hosts));
    return { ...files, tlsCaFile: authorities, replication: "leaderless" } as const;
  }));
  const { nodes, logger } = await startRacks(settings);
  await using first = nodes[0]!;
  await using _ = nodes[1]!;
  await using wrong = nodes[2]!;
  using client = await RespClient.connect(first.port);
  assertEquals((await client.call("SET", "k", "v")).text, "OK");
  using other = await RespClient.connect(wrong.port);
  assertEquals((await other.call("GET", "k")).text, "v");
  assertEquals((await other.call("SET", "k", "w")).text, "OK");
  assertEquals((await client.call("GET", "k")).text, "w");

  const reason = "its certificate is for IP Address:10.0.0.9, not for 127.0.0.1";
  const problemsAt = async ({ statsUrl }: TestNode) => {
    const { datacenters: [{ racks }] } = await (await fetch(`${statsUrl}/topology`)).json();
    return racks.map(({ nodes: [{ problem }] }: { nodes: [{ problem: string | null }] }) => problem);
  };
  const [none, , problem] = await problemsAt(first);
  assertEquals(none, null);
  assertStringIncludes(problem, reason);
  assertEquals(await problemsAt(wrong), [null, null, "the other nodes can't connect to it"]);
  assertStringIncludes(logger.lines.filter((line) => !line.startsWith("debug")).join("\n"), reason);
  const expected = "error: the other nodes can't connect to this node";
  await until("the node logs it", () => logger.lines.some((line) => line.startsWith(expected)));
});

Deno.test("a node doesn't start with a certificate that other nodes would refuse", async () => {
  await using folder = new CertificateFolder();
  const { authorities, ...files } = folder.write("a", await authority.issue(undefined, -1));
  const settings = { ...files, tlsCaFile: authorities, secureServerOption: "all" } as const;
  await assertRejects(() => startEmbeddedNode(settings), Error, "other nodes would refuse this node: its certificate");
});

Deno.test("nodes with the same pem_key_file use TLS, and refuse others", async () => {
  await using folder = new CertificateFolder();
  const keyFile = (name: string) => {
    const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 1024 });
    Deno.writeTextFileSync(`${folder.path}/${name}`, privateKey.export({ type: "pkcs1", format: "pem" }) as string);
    return { pemKeyFile: `${folder.path}/${name}` };
  };
  const settings = keyFile("shared.pem");
  const { nodes, transport, logger, port } = await startRacks([settings, settings]);
  await using first = nodes[0]!;
  await using second = nodes[1]!;
  await until("they are connected", () => isConnected(nodes));
  using client = await RespClient.connect(first.port);
  assertEquals((await client.call("SET", "secret-key", "secret-value")).text, "OK");
  using other = await RespClient.connect(second.port);
  await until("the write is replicated", async () => (await other.call("GET", "secret-key")).text === "secret-value");
  const traffic = decodeLatin1(transport.recorded);
  // Only the messages that show that both aren't C Dynomite.
  assert(traffic.length > 10_000 && !traffic.includes("secret"));
  assert(traffic.split("$2014$").length < 20, "messages are readable");

  assertEquals(await replyOf(await Deno.connect({ port })), "");
  const foreign = new Tls(await deriveIdentity(Deno.readTextFileSync(keyFile("other.pem").pemKeyFile)));
  const connecting = new TlsTransport(new DenoTransport(), foreign, silentLogger, false);
  await assertRejects(
    () => connecting.connect({ ...anyPort, port }, 5_000),
    Error,
    "isn't signed by a trusted CA",
  );
  const lines = logger.lines.join("\n");
  assert(lines.includes("refused: it doesn't encrypt its messages"), lines);
});
