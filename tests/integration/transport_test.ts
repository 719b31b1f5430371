import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { DenoTransport, lacksIpv6 } from "../../core/net/deno_transport.ts";
import { Tls, UnsupportedRuntime } from "../../core/net/tls.ts";
import { TlsConnection } from "../../core/net/tls_connection.ts";
import { testTls } from "../../core/net/tls_runtime.ts";
import { TlsTransport } from "../../core/net/tls_transport.ts";
import { TlsRecords } from "../../core/net/tls_records.ts";
import { decode, encode } from "../../core/lib/bytes.ts";
import { settled } from "../support/settled.ts";
import type { Address, Connection } from "../../core/system/transport.ts";
import { testTransport } from "../conformance/transport.ts";
import { silentLogger } from "../../core/system/logger.ts";
import { TestAuthority } from "../support/certificates.ts";

const files = await (await TestAuthority.create()).issue();

testTransport("DenoTransport over TCP", () => ({
  transport: new DenoTransport(),
  address: { kind: "tcp", host: "127.0.0.1", port: 0 },
}));
if (!lacksIpv6()) {
  testTransport("DenoTransport over IPv6", () => ({
    transport: new DenoTransport(),
    address: { kind: "tcp", host: "::1", port: 0 },
  }));
} else {
  Deno.test({ name: "DenoTransport over IPv6 (this machine has none)", ignore: true, fn() {} });
}
testTransport("DenoTransport over a unix socket", () => {
  const folder = Deno.makeTempDirSync({ prefix: "dynomite_" });
  return {
    transport: new DenoTransport(),
    address: { kind: "unix", path: `${folder}/socket` },
    clean: () => Deno.removeSync(folder, { recursive: true }),
  };
});

testTransport("TlsTransport", () => ({
  transport: new TlsTransport(new DenoTransport(), new Tls(files), silentLogger),
  address: { kind: "tcp", host: "127.0.0.1", port: 0 },
}));

testTransport("TlsTransport on a runtime that needs the streams", () => ({
  transport: new TlsTransport(new DenoTransport(), new Tls(files, undefined, "streams"), silentLogger),
  address: { kind: "tcp", host: "127.0.0.1", port: 0 },
}));

/** Runs `test` with both ends of a TLS connection, and the socket beneath the first one. */
async function withTls(test: (near: Connection, far: Connection, socket: Connection) => Promise<void>): Promise<void> {
  const [transport, tls] = [new DenoTransport(), new Tls(files)];
  const listener = transport.listen({ kind: "tcp", host: "127.0.0.1", port: 0 });
  const [socket, accepted] = await Promise.all([transport.connect(listener.address, 5_000), listener.accept()]);
  const [near, far] = await Promise.all([tls.connect(socket, undefined), tls.accept(accepted)]);
  try {
    await test(near, far, socket);
  } finally {
    for (const resource of [near, far, listener]) resource.close();
    await settled();
  }
}

function replace<T, K extends keyof T>(object: T, key: K, value: T[K]): Disposable {
  const original = object[key];
  object[key] = value;
  return { [Symbol.dispose]: () => void (object[key] = original) };
}

Deno.test("TlsConnection bypasses the streams, and that path passes the self-test on this runtime", async () => {
  assertEquals(await testTls(), { path: "records" });
  await withTls((near) => Promise.resolve(assertEquals((near as TlsConnection).path, "records")));
});

Deno.test("testTls() chooses the streams if the private API is missing or garbles bytes", async () => {
  const { encrypt } = TlsRecords.prototype;
  using _garbled = replace(TlsRecords.prototype, "encrypt", function (this: TlsRecords, bytes) {
    return encrypt.call(this, bytes.length > 48 * 1024 ? bytes.toReversed() : bytes);
  });
  assertEquals(await testTls(), { path: "streams", reason: "wrong bytes arrived" });
  using _missing = replace(TlsRecords, "of", () => undefined);
  assertEquals(await testTls(), { path: "streams", reason: "its API is missing" });
  await settled();
});

Deno.test("testTls() refuses a runtime that hangs after the handshake", async () => {
  using _ = replace(TlsConnection.prototype, "write", () => new Promise(() => {}));
  await assertRejects(() => testTls(5), UnsupportedRuntime, "the connection hangs; use Deno");
  await settled();
});

Deno.test("DenoTransport.listen() uses IPv4 for :: if the kernel has no IPv6", () => {
  const { listen } = Deno;
  const withoutIpv6 = (options: Deno.TcpListenOptions) => {
    if (options.hostname!.includes(":")) throw new Error("Address family not supported by protocol");
    return listen(options);
  };
  using _ = replace(Deno, "listen", withoutIpv6 as typeof listen);
  const listener = new DenoTransport().listen({ kind: "tcp", host: "::", port: 0 });
  listener.close();
  assertEquals(listener.address.kind === "tcp" && listener.address.host, "0.0.0.0");
  assertThrows(() => new DenoTransport().listen({ kind: "tcp", host: "::1", port: 0 }));
});

Deno.test("TlsConnection encrypts, joins the parts of a record, and refuses one that was changed", () =>
  withTls(async (near, far, socket) => {
    const [write, into] = [socket.write.bind(socket), new Uint8Array(100)];
    let sent = "";
    socket.write = async (bytes) => {
      await settled();
      sent += String.fromCharCode(bytes[0]!);
      return write(bytes.subarray(0, 1));
    };
    const [count] = await Promise.all([far.read(into), near.write(encode("plaintext"))]);
    assertEquals([decode(into.subarray(0, count!)), sent.includes("plaintext")], ["plaintext", false]);
    socket.write = (bytes) => write(bytes.with(-1, bytes.at(-1)! ^ 1));
    await near.write(encode("changed"));
    await assertRejects(() => far.read(into));
  }));

async function inFolder(body: (folder: string) => Promise<void> | void): Promise<void> {
  const folder = Deno.makeTempDirSync({ prefix: "dynomite_" });
  try {
    await body(folder);
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
}

Deno.test("DenoTransport.listen() replaces the socket file of a process that died", () =>
  inFolder(async (folder) => {
    const path = `${folder}/socket`;
    const died = await new Deno.Command(Deno.execPath(), {
      args: [
        "eval",
        `Deno.listen({ transport: "unix", path: ${JSON.stringify(path)} }); Deno.kill(Deno.pid, "SIGKILL");`,
      ],
    }).output();
    assertEquals(died.signal, "SIGKILL");
    assert(Deno.lstatSync(path).isSocket);
    const address: Address = { kind: "unix", path };
    const listener = new DenoTransport().listen(address);
    const [near, far] = await Promise.all([new DenoTransport().connect(address, 1000), listener.accept()]);
    near.close();
    far.close();
    listener.close();
    assertThrows(() => Deno.lstatSync(path), Deno.errors.NotFound);
  }));

Deno.test("DenoTransport.listen() leaves a file alone that is no socket", () =>
  inFolder((folder) => {
    const path = `${folder}/precious`;
    Deno.writeTextFileSync(path, "keep me");
    assertThrows(() => new DenoTransport().listen({ kind: "unix", path }));
    assertEquals(Deno.readTextFileSync(path), "keep me");
  }));

Deno.test("DenoTransport.connect() names what it could not resolve", async () => {
  await assertRejects(
    () => new DenoTransport().connect({ kind: "tcp", host: "no-such-host.invalid", port: 1 }, 5000),
    Error,
    "lookup",
  );
});
