/** TLS for clients (`listen_tls`), for the stats port, and to the datastore. */
import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { Redis } from "ioredis6";
import { AdminClient } from "../../conf/cli/shared/admin_client.ts";
import { basicLogin } from "../../core/admin/access.ts";
import { decode, encode } from "../../core/lib/bytes.ts";
import { CertificateFolder, TestAuthority } from "../support/certificates.ts";
import { freePort, until } from "../support/program.ts";
import { startOnFreePort, testWith } from "../support/real_servers.ts";
import { RecordingLogger } from "../support/recording_logger.ts";
import { RespClient } from "../support/resp_client.ts";
import { runTool } from "../support/run_tool.ts";
import { startEmbeddedNode, type TestNode } from "../support/test_node.ts";

const authority = await TestAuthority.create();
const anyPort = { kind: "tcp", host: "127.0.0.1", port: 0 } as const;
const tlsPortOf = ({ running }: TestNode) => Number(running.addresses.listenTls!.split(":")[1]);

/** Sends `request` with TLS, and returns the first bytes of the reply. */
async function ask(port: number, request: string, options: Partial<Deno.ConnectTlsOptions> = {}): Promise<string> {
  using connection = await Deno.connectTls(
    {
      hostname: "127.0.0.1",
      port,
      caCerts: [authority.certificate],
      ...options,
    } as Deno.ConnectTlsOptions & Deno.TlsCertifiedKeyPem,
  );
  await connection.write(encode(request));
  const bytes = new Uint8Array(4096);
  return decode(bytes, 0, await connection.read(bytes) ?? 0);
}

Deno.test("a node serves clients with and without TLS, for Redis and Memcached", async () => {
  await using folder = new CertificateFolder();
  const files = folder.write("node", await authority.issue());
  {
    await using node = await startEmbeddedNode({ ...files, listenTls: anyPort });
    assertEquals(await ask(tlsPortOf(node), "SET a b\r\n"), "+OK\r\n");
    using client = await RespClient.connect(node.port);
    assertEquals((await client.call("GET", "a")).text, "b");
  }
  await using node = await startEmbeddedNode({
    ...files,
    listen: undefined,
    listenTls: anyPort,
    dataStore: "memcached",
  });
  assertEquals(await ask(tlsPortOf(node), "set a 0 0 1\r\nb\r\n"), "STORED\r\n");
});

testWith(["redis-cli", "python3-redis"], "redis-cli, ioredis and redis-py connect with TLS", async () => {
  await using folder = new CertificateFolder();
  const { authorities, ...files } = folder.write("node", await authority.issue());
  await using node = await startEmbeddedNode({ ...files, listenTls: anyPort });
  const port = tlsPortOf(node);
  const cli = await runTool("redis-cli", ["-p", String(port), "--tls", "--cacert", authorities, "SET", "a", "1"], "");
  assertEquals([cli.stdout, cli.stderr], ["OK\n", ""]);
  const client = new Redis({ port, tls: { ca: authority.certificate, servername: "localhost" } });
  assertEquals(await client.incr("a"), 2);
  await client.quit();
  const script = `import redis
print(redis.Redis(port=${port}, ssl=True, ssl_ca_certs="${authorities}").incr("a"))`;
  const python = await runTool("/usr/bin/python3", ["-c", script], "");
  assertEquals([python.stdout, python.stderr], ["3\n", ""]);
});

Deno.test("with tls_client_ca_file, clients need a certificate of that authority", async () => {
  await using folder = new CertificateFolder();
  const clients = await TestAuthority.create();
  const tlsClientCaFile = folder.write("client", await clients.issue()).authorities;
  const logger = new RecordingLogger();
  const files = folder.write("node", await authority.issue());
  await using node = await startEmbeddedNode({ ...files, tlsClientCaFile, listenTls: anyPort }, { logger });
  const askWith = async (of: TestAuthority, days?: number) => {
    const { certificate: cert, key } = await of.issue([], days);
    return await ask(tlsPortOf(node), "PING\r\n", { cert, key } as Partial<Deno.ConnectTlsOptions>);
  };
  assertEquals(await askWith(clients), "+PONG\r\n");
  await assertRefused(() => ask(tlsPortOf(node), "PING\r\n"));
  await assertRefused(() => askWith(authority));
  await assertRefused(() => askWith(clients, -1));
  assertEquals(logger.lines.filter((line) => line.includes("refused")).map((line) => line.replace(/ on .*/, "")), [
    "warn: connection from 127.0.0.1 refused: it has no certificate",
    "warn: connection from 127.0.0.1 refused: its certificate (CN=test node) isn't signed by a trusted CA",
    "warn: connection from 127.0.0.1 refused: its certificate expired",
  ]);
});

Deno.test("where all clients need a certificate, the stats port needs a password", async () => {
  await using folder = new CertificateFolder();
  const files = folder.write("node", await authority.issue());
  const tlsClientCaFile = folder.write("client", await authority.issue()).authorities;
  await using node = await startEmbeddedNode({ ...files, tlsClientCaFile, listen: undefined, listenTls: anyPort });
  const statusOf = async (user: string, password: string) => {
    const headers: HeadersInit = user === "" ? {} : { authorization: basicLogin(user, password) };
    const response = await fetch(`${node.statsUrl}/slowlog`, { headers });
    await response.body?.cancel();
    return response.status;
  };
  const { certificate: cert, key } = await authority.issue();
  const identity = { cert, key } as Partial<Deno.ConnectTlsOptions>;
  assertEquals(await ask(tlsPortOf(node), "ACL SETUSER ops on >word +@all\r\n", identity), "+OK\r\n");
  const statuses = [await statusOf("", ""), await statusOf("default", "any"), await statusOf("ops", "word")];
  assertEquals(statuses, [401, 401, 200]);
});

/** With TLS 1.3 a client can send a request before it learns that it was refused. */
async function assertRefused(act: () => Promise<string>): Promise<void> {
  assertEquals(await act().catch(() => ""), "");
}

Deno.test("a client that doesn't finish its handshake delays no other one", async () => {
  await using folder = new CertificateFolder();
  const files = folder.write("node", await authority.issue());
  await using node = await startEmbeddedNode({ ...files, listenTls: anyPort });
  const port = tlsPortOf(node);
  using silent = await Deno.connect({ port });
  using slow = await Deno.connect({ port });
  // The start of a handshake message.
  await slow.write(Uint8Array.of(22, 3, 1, 2, 0));
  assertEquals(await ask(port, "PING\r\n"), "+PONG\r\n");
  assertEquals(silent.remoteAddr.transport, "tcp");
});

Deno.test("reloadCertificates() serves the new certificate, and keeps connections open", async () => {
  await using folder = new CertificateFolder();
  const logger = new RecordingLogger();
  const files = folder.write("node", await authority.issue());
  await using node = await startEmbeddedNode({ ...files, listenTls: anyPort }, { logger });
  const port = tlsPortOf(node);
  using old = await Deno.connectTls({ hostname: "127.0.0.1", port, caCerts: [authority.certificate] });
  await old.handshake();
  const other = await TestAuthority.create();
  folder.write("node", await other.issue());
  await node.running.reloadCertificates();
  assertEquals(await ask(port, "PING\r\n", { caCerts: [other.certificate] }), "+PONG\r\n");
  await assertRejects(() => ask(port, "PING\r\n"));
  await old.write(encode("PING\r\n"));
  const bytes = new Uint8Array(16);
  assertEquals(decode(bytes, 0, (await old.read(bytes))!), "+PONG\r\n");

  Deno.writeTextFileSync(files.tlsKeyFile, (await authority.issue()).key);
  await node.running.reloadCertificates();
  assertStringIncludes(logger.lines.at(-1)!, "still using the old ones: the private key doesn't belong");
  assertEquals(await ask(port, "PING\r\n", { caCerts: [other.certificate] }), "+PONG\r\n");
});

Deno.test("a renewed certificate is used without a signal, also from one file with its key", async () => {
  await using folder = new CertificateFolder();
  const files = folder.write("node", await authority.issue());
  await using node = await startEmbeddedNode({ ...files, listenTls: anyPort });
  const other = await TestAuthority.create();
  const { certificate, key } = await other.issue();
  for (const path of [files.tlsCertFile, files.tlsKeyFile]) Deno.writeTextFileSync(path, certificate + key);
  const isRenewed = () =>
    ask(tlsPortOf(node), "PING\r\n", { caCerts: [other.certificate] }).then(() => true, () => false);
  await until("the node has the new certificate", isRenewed);
});

Deno.test("with stats_tls, the stats port speaks HTTPS, also with dynomite's own commands", async () => {
  await using folder = new CertificateFolder();
  const files = folder.write("node", await authority.issue());
  await using node = await startEmbeddedNode({ ...files, statsTls: true });
  using client = Deno.createHttpClient({ caCerts: [authority.certificate] });
  const response = await fetch(`${node.statsUrl.replace("http:", "https:")}/ping`, { client });
  assertEquals(await response.text(), "OK\r\n");
  const address = { kind: "tcp", host: "127.0.0.1", port: Number(node.statsUrl.split(":").at(-1)) } as const;
  const getWith = (ca: string) =>
    new AdminClient(address, { timeoutMs: 5_000, https: { ca, anyHost: false } }).get("/ping");
  assertEquals(await getWith(authority.certificate), { status: 200, body: "OK\r\n" });
  await assertRejects(async () => getWith((await TestAuthority.create()).certificate), Error, "can't reach");
});

testWith(["redis-server"], "a node connects to a Redis server with TLS, and checks its name", async () => {
  await using folder = new CertificateFolder();
  const start = async (hosts: readonly string[]) => {
    const files = folder.write("engine", await authority.issue(hosts));
    return await startOnFreePort(undefined, undefined, "Ready to accept connections", (port) => {
      const tls = ["--tls-port", port, "--tls-cert-file", files.tlsCertFile, "--tls-key-file", files.tlsKeyFile];
      return {
        program: "redis-server",
        endSignal: "SIGTERM",
        args: ["--port", 0, "--save", "", ...tls, "--tls-ca-cert-file", files.authorities].map(String),
      };
    });
  };
  const files = folder.write("node", await authority.issue());
  const settings = { ...files, datastoreCaFile: files.authorities };
  const nodeOf = (port: number, logger = new RecordingLogger()) => {
    const server = { kind: "tcp", host: "127.0.0.1", port, name: "engine", usesTls: true } as const;
    return startEmbeddedNode({ ...settings, server }, { logger });
  };
  {
    await using engine = await start(["127.0.0.1"]);
    await using node = await nodeOf(engine.port);
    using client = await RespClient.connect(node.port);
    assertEquals((await client.call("SET", "a", "b")).text, "OK");
  }
  await using engine = await start(["other.example"]);
  const logger = new RecordingLogger();
  await using node = await nodeOf(engine.port, logger);
  using client = await RespClient.connect(node.port);
  assertEquals((await client.call("SET", "a", "b")).type, "-");
  assertStringIncludes(logger.lines.join("\n"), "its certificate is for DNS:other.example, not for 127.0.0.1");
});

Deno.test("a node doesn't start with a certificate that it can't use", async () => {
  await using folder = new CertificateFolder();
  const files = folder.write("node", await authority.issue());
  const start = (settings: Parameters<typeof startEmbeddedNode>[0]) =>
    startEmbeddedNode({ ...files, listenTls: { ...anyPort, port: freePort() }, ...settings });
  await assertRejects(() => start({ tlsCertFile: "none.crt" }), Error, "tls_cert_file none.crt: file not found");
  const { tlsKeyFile } = folder.write("other", await authority.issue());
  await assertRejects(() => start({ tlsKeyFile }), Error, "the private key doesn't belong to the certificate");
});
