import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { DenoTransport } from "../../core/net/deno_transport.ts";
import { Tls } from "../../core/net/tls.ts";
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
if (hasIpv6()) {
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

testTransport("TlsTransport on a runtime that needs the streams", () => {
  const { of } = TlsRecords;
  TlsRecords.of = () => undefined;
  return {
    transport: new TlsTransport(new DenoTransport(), new Tls(files), silentLogger),
    address: { kind: "tcp", host: "127.0.0.1", port: 0 },
    clean: () => void (TlsRecords.of = of),
  };
});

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

Deno.test({
  name: "TlsConnection bypasses the streams with the pinned version of Deno",
  ignore: !Deno.readTextFileSync(new URL("../../.ci/run", import.meta.url)).includes(`=${Deno.version.deno}\n`),
  fn: async () => {
    const { of } = TlsRecords;
    const results: (TlsRecords | undefined)[] = [];
    TlsRecords.of = (...args) => results[results.length] = of(...args);
    await withTls(() => Promise.resolve()).finally(() => TlsRecords.of = of);
    assertEquals(results.map((records) => records !== undefined), [true, true]);
  },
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

function hasIpv6(): boolean {
  try {
    Deno.listen({ hostname: "::1", port: 0 }).close();
    return true;
  } catch {
    return false;
  }
}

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
