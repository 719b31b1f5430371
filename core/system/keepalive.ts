/**
 * The timing of TCP keepalive. A blocked client sends nothing, so only probes show that it has vanished, and the kernel
 * begins them after two hours. Deno's sockets can't change that, but the native handle of node:net can. That isn't a
 * public API (see Deno's `ext/node/ops/tcp_wrap.rs`), so it is used only on the pinned version.
 */
import process from "node:process";
import { PINNED_DENO } from "./pinned_deno.ts";

/** The longest silence before the first probe; undefined if only the kernel decides. */
export const IDLE_SECONDS_MAX: number | undefined = process.versions.deno === PINNED_DENO ? 60 : undefined;

interface NativeSocket {
  /** Duplicates the descriptor of a connection. Returns 0, or an error code. */
  openFromRid(rid: number): number;
  setKeepAlive(isOn: boolean, idleSeconds: number): number;
  close(): void;
}
interface TcpBinding {
  readonly TCP: new (type: number) => NativeSocket;
  readonly constants: { readonly SOCKET: number };
}

/** Sets the silence before the first probe. Without a descriptor to spare, the kernel's setting stays. */
export function setIdleSeconds(connection: object, seconds: number): void {
  const { TCP, constants }: TcpBinding = Reflect.get(process, "binding")("tcp_wrap");
  const rid = Object.getOwnPropertySymbols(connection).find(({ description }) => description === "Deno.internal.rid")!;
  const copy = new TCP(constants.SOCKET);
  if (copy.openFromRid(Reflect.get(connection, rid)) === 0) copy.setKeepAlive(true, seconds);
  copy.close();
}
