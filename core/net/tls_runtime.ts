/**
 * Tests TLS on a version of Deno other than the pinned one, over a loopback connection. Versions differ in the private
 * API that tls_records.ts uses, and some complete a handshake and then hang.
 */
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { versions } from "node:process";
import type { SecureVersion } from "node:tls";
import { identityOfSeed } from "../system/certificate.ts";
import { type Logger, messageOf } from "../system/logger.ts";
import type { Connection } from "../system/transport.ts";
import { DenoTransport } from "./deno_transport.ts";
import { connectToSelf } from "./own_handshake.ts";
import { Tls, type TlsFiles, UnsupportedRuntime } from "./tls.ts";
import { TlsConnection, type TlsPath } from "./tls_connection.ts";
import { PINNED_DENO } from "../system/pinned_deno.ts";

/** One byte, more than a record, and more than every buffer on the way. */
const MESSAGE_BYTES = [1, 20_000, 600_000, 100];
/** The time limit is counted in ticks, so that a pause of the process doesn't fail the test. */
const TICK_MS = 50;
const TICKS_MAX = 100;

export interface TlsVerdict {
  readonly path: TlsPath;
  /** Why the fast path can't be used. */
  readonly reason?: string;
}

/** Like the runtime, it belongs to the whole process. */
let verdict: Promise<TlsVerdict> | undefined;

/** Returns a `Tls` that works on this runtime. Throws an UnsupportedRuntime if there is none. */
export async function openTls(files: TlsFiles, minVersion?: SecureVersion): Promise<Tls> {
  if (versions.deno !== PINNED_DENO) {
    verdict ??= testTls().catch((error) => {
      if (error instanceof UnsupportedRuntime) throw error;
      // The test couldn't run, as in a program that may not use loopback addresses.
      return { path: "streams", reason: messageOf(error) };
    });
  }
  return new Tls(files, minVersion, (await verdict)?.path);
}

/** Logs a warning if `openTls` had to choose the slow path. */
export async function warnOfSlowTls(logger: Logger): Promise<void> {
  const { reason } = await verdict?.catch(() => undefined) ?? {};
  if (reason === undefined) return;
  logger.warn(`TLS is slower than on Deno ${PINNED_DENO}, because its fast path fails the self-test: {reason}`, {
    reason,
  });
}

/** Finds the fastest path that works. Throws an UnsupportedRuntime if neither does. */
export async function testTls(ticksMax = TICKS_MAX): Promise<TlsVerdict> {
  const files = await identityOfSeed(randomBytes(32));
  const reason = await findFailure(files, "records", ticksMax);
  if (reason === undefined) return { path: "records" };
  const failure = await findFailure(files, "streams", ticksMax);
  if (failure === undefined) return { path: "streams", reason };
  throw new UnsupportedRuntime(`fails the self-test of TLS: ${failure}`);
}

async function findFailure(files: TlsFiles, path: TlsPath, ticksMax: number): Promise<string | undefined> {
  const tls = new Tls(files, "TLSv1.3", path);
  const [near, far] = await connectToSelf(new DenoTransport());
  const opened = [near, far];
  const converse = async () => {
    const ends = await Promise.all([tls.connect(near, undefined), tls.accept(far)]);
    opened.push(...ends);
    if (!ends.every((end) => end instanceof TlsConnection && end.path === path)) throw new Error("its API is missing");
    for (const length of MESSAGE_BYTES) {
      await transfer(ends[0], ends[1], length);
      await transfer(ends[1], ends[0], length);
    }
    ends[0].close();
    const count = await ends[1].read(new Uint8Array(1)).catch(() => null);
    if (count !== null) throw new Error("surplus bytes arrived");
    return undefined;
  };
  const hang = Promise.withResolvers<string>();
  let ticks = 0;
  const timer = setInterval(() => ++ticks >= ticksMax && hang.resolve("the connection hangs"), TICK_MS);
  const failure = await Promise.race([converse().catch(messageOf), hang.promise]);
  clearInterval(timer);
  for (const connection of opened.reverse()) connection.close();
  return failure;
}

async function transfer(from: Connection, to: Connection, length: number): Promise<void> {
  const [sent, received] = [Buffer.alloc(length, randomBytes(251)), Buffer.alloc(length)];
  const repeat = async (step: (offset: number) => Promise<number | null>) => {
    for (let offset = 0; offset < length;) {
      const count = await step(offset);
      if (!count) throw new Error("the connection ended early");
      offset += count;
    }
  };
  await Promise.all([
    repeat((offset) => from.write(sent.subarray(offset))),
    repeat((offset) => to.read(received.subarray(offset))),
  ]);
  if (!sent.equals(received)) throw new Error("wrong bytes arrived");
}
