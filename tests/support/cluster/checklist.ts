/** The cluster of docs/operate/production.md, on this machine. */
import { createChecklist } from "../../../conf/tools/torture/checklist.ts";
import { connectAs } from "../../../protocols/redis/oracle/resp_client.ts";
import type { Machine } from "./machine.ts";
import { RealCluster } from "./real_cluster.ts";

/** The command of every start. `RealCluster` adds the flags for credentials and TLS. */
export function checklistLine({ name }: Machine): string {
  return `--host ${name} --rack zone-${name[0]} --data node.db --join a.example,b.example,c.example`;
}

/** Returns when its three nodes are ready. `program` is that of another release. */
export async function startChecklistCluster(program?: readonly string[]): Promise<RealCluster> {
  return await new RealCluster(await createChecklist()).setUp((cluster) => {
    const nodes = [..."abc"].map((letter) => cluster.get(letter));
    return Promise.all(nodes.map((node) => node.start(checklistLine(node), program).ready()));
  });
}

/**
 * Opens a plain port whose connections reach the node over TLS, logged in as the restricted user. So the tests of a
 * framework in any language need to know only a port.
 */
export function startTunnel({ port, login }: Machine): AsyncDisposable & { readonly port: number } {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const stopped = Promise.withResolvers<void>();
  const relay = async (near: Deno.TcpConn) => {
    near.setNoDelay(true);
    const far = await connectAs(port, login!);
    const directions = [copy(near, far), copy(far, near)];
    await Promise.race([...directions, stopped.promise]);
    near.close();
    far.close();
    await Promise.all(directions);
  };
  const serving = (async () => {
    const relays = [];
    for await (const near of listener) relays.push(relay(near));
    await Promise.all(relays);
  })();
  return {
    port: listener.addr.port,
    [Symbol.asyncDispose]() {
      listener.close();
      stopped.resolve();
      return serving;
    },
  };
}

/** Resolves when either side has closed its connection. */
async function copy(from: Deno.Conn, to: Deno.Conn): Promise<void> {
  const buffer = new Uint8Array(65_536);
  try {
    for (let count; (count = await from.read(buffer)) !== null;) {
      for (let sent = 0; sent < count;) sent += await to.write(buffer.subarray(sent, count));
    }
  } catch {
    // The other side sees its connection end.
  }
}
