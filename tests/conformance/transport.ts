/**
 * The tests that every Transport must pass:
 *
 *     testTransport("MemoryNetwork", () => ({ transport: new MemoryNetwork(), address }));
 */
import { assert, assertEquals, assertLess, assertNotEquals, assertRejects, assertThrows } from "@std/assert";
import { decode, encode } from "../../core/lib/bytes.ts";
import {
  type Address,
  type Connection,
  formatAddress,
  type Listener,
  type Transport,
} from "../../core/system/transport.ts";

export interface TransportSubject {
  readonly transport: Transport;
  /** An unused address; the port may be 0. */
  readonly address: Address;
  /** Called after each test, for example to remove the files of the address. */
  clean?(): void;
}

interface Link {
  readonly transport: Transport;
  readonly listener: Listener;
  /** The connecting end and the accepted one. */
  readonly near: Connection;
  readonly far: Connection;
}

const CONNECT_MS = 5_000;

export function testTransport(name: string, make: () => TransportSubject): void {
  const test = (what: string, body: (subject: TransportSubject) => Promise<void>) =>
    Deno.test(`${name} ${what}`, async () => {
      const subject = make();
      try {
        await body(subject);
      } finally {
        subject.clean?.();
      }
    });
  const testLink = (what: string, body: (link: Link) => Promise<void>) =>
    test(what, async ({ transport, address }) => {
      const listener = await transport.listen(address);
      const [near, far] = await Promise.all([transport.connect(listener.address, CONNECT_MS), listener.accept()]);
      try {
        await body({ transport, listener, near, far });
      } finally {
        near.close();
        far.close();
        listener.close();
      }
    });

  testLink("sends bytes in both directions", async ({ near, far }) => {
    await writeAll(near, encode("there"));
    assertEquals(decode(await readExactly(far, 5)), "there");
    await writeAll(far, encode("and back"));
    assertEquals(decode(await readExactly(near, 8)), "and back");
  });

  testLink("names both addresses", ({ near, listener, far }) => {
    assertEquals(near.remote, formatAddress(listener.address));
    assertEquals(far.local, formatAddress(listener.address));
    if (listener.address.kind === "tcp") assertEquals(far.remote, near.local);
    return Promise.resolve();
  });

  testLink("replaces port 0 by the actual port", ({ listener }) => {
    if (listener.address.kind === "tcp") assertNotEquals(listener.address.port, 0);
    return Promise.resolve();
  });

  testLink("sends many bytes unchanged in both directions at once", async ({ near, far }) => {
    const size = 1 << 20;
    const pattern = (seed: number) => Uint8Array.from({ length: size }, (_, i) => (i * 31 + (i >> 8) * seed) & 255);
    const [there, back] = [pattern(7), pattern(13)];
    const [gotThere, gotBack] = await Promise.all([
      readExactly(far, size),
      readExactly(near, size),
      writeAll(near, there),
      writeAll(far, back),
    ]);
    assert(equal(gotThere, there), "bytes from the connecting end differ");
    assert(equal(gotBack, back), "bytes from the accepted end differ");
  });

  testLink("limits how far a writer gets ahead of its reader", async ({ near, far }) => {
    const total = 64 << 20;
    let written = 0;
    const writing = (async () => {
      const bytes = new Uint8Array(256 << 10);
      while (written < total) written += await near.write(bytes.subarray(0, Math.min(bytes.length, total - written)));
    })();
    const into = new Uint8Array(256 << 10);
    let aheadMax = 0;
    for (let read = 0; read < total;) {
      const count = await far.read(into);
      assert(count !== null, "the stream ended early");
      read += count;
      aheadMax = Math.max(aheadMax, written - read);
    }
    await writing;
    assertLess(aheadMax, total / 2, "writes don't wait for reads");
  });

  testLink("closeWrite() ends one direction only", async ({ near, far }) => {
    await writeAll(near, encode("last"));
    await near.closeWrite();
    assertEquals(decode(await readExactly(far, 4)), "last");
    assertEquals(await far.read(new Uint8Array(8)), null);
    await writeAll(far, encode("answer"));
    assertEquals(decode(await readExactly(near, 6)), "answer");
  });

  testLink("close() delivers what was written before", async ({ near, far }) => {
    await writeAll(near, encode("last"));
    near.close();
    assertEquals(decode(await readExactly(far, 4)), "last");
    assertEquals(await far.read(new Uint8Array(8)), null);
  });

  testLink("close() settles a pending read", async ({ near }) => {
    const reading = near.read(new Uint8Array(8)).then((count) => count, () => "failed");
    near.close();
    assert([null, "failed"].includes(await reading as null | string), "neither an end nor an error");
  });

  testLink("close() may be called twice, and later reads and writes fail", async ({ near }) => {
    near.close();
    near.close();
    await assertRejects(async () => await near.write(encode("x")));
    await assertRejects(async () => await near.read(new Uint8Array(1)));
  });

  testLink("write() fails after the other side has closed", async ({ near, far }) => {
    far.close();
    await assertRejects(async () => {
      // The first writes may succeed, until the other side has answered them.
      for (let i = 0; i < 10_000; i++) await near.write(new Uint8Array(64 << 10));
    });
  });

  testLink("has several connections at a time", async ({ transport, listener, near, far }) => {
    const [near2, far2] = await Promise.all([transport.connect(listener.address, CONNECT_MS), listener.accept()]);
    await writeAll(near2, encode("two"));
    await writeAll(near, encode("one"));
    assertEquals(decode(await readExactly(far, 3)), "one");
    assertEquals(decode(await readExactly(far2, 3)), "two");
    near2.close();
    far2.close();
  });

  test("connect() fails without a listener", async ({ transport, address }) => {
    const listener = await transport.listen(address);
    listener.close();
    await assertRejects(() => transport.connect(listener.address, CONNECT_MS));
  });

  test("Listener.close() rejects pending and later calls of accept()", async ({ transport, address }) => {
    const listener = await transport.listen(address);
    const accepting = assertRejects(() => listener.accept());
    listener.close();
    await accepting;
    await assertRejects(() => listener.accept());
    listener.close();
  });

  test("listen() accepts an address again after its listener was closed", async ({ transport, address }) => {
    const listener = await transport.listen(address);
    listener.close();
    const again = await transport.listen(listener.address);
    assertEquals(again.address, listener.address);
    const [near, far] = await Promise.all([transport.connect(again.address, CONNECT_MS), again.accept()]);
    near.close();
    far.close();
    again.close();
  });

  test("listen() throws if the address is in use", async ({ transport, address }) => {
    if (address.kind === "unix") return; // An existing socket file counts as stale.
    const listener = await transport.listen(address);
    assertThrows(() => transport.listen(listener.address));
    listener.close();
  });
}

/** Writes until all `bytes` are accepted. */
export async function writeAll(connection: Connection, bytes: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.length;) at += await connection.write(bytes.subarray(at));
}

/** Throws if the stream ends before `count` bytes. */
export async function readExactly(connection: Connection, count: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(count);
  for (let at = 0; at < count;) {
    const got = await connection.read(bytes.subarray(at));
    if (got === null) throw new Error(`the stream ended after ${at} of ${count} bytes`);
    at += got;
  }
  return bytes;
}

function equal(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}
