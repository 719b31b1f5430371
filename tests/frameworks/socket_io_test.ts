/**
 * socket.io with its Redis adapters: each of two socket.io servers uses another node. They find each other's sockets
 * only if messages, and the numbers of their receivers, cross the cluster.
 */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { assertEquals } from "@std/assert";
import { createAdapter, createShardedAdapter } from "@socket.io/redis-adapter";
import { createClient } from "redis6";
import { Server } from "socket.io";
import { io, type Socket } from "socket.io-client";
import { testFramework } from "../support/framework_nodes.ts";
import { until } from "../support/program.ts";

const adapters = { createAdapter, createShardedAdapter };

async function startServer(port: number, adapter: keyof typeof adapters) {
  const publisher = createClient({ socket: { host: "127.0.0.1", port } });
  const subscriber = publisher.duplicate();
  for (const client of [publisher, subscriber]) {
    client.on("error", () => {});
    await client.connect();
  }
  const http = createServer();
  const server = new Server(http, { adapter: adapters[adapter](publisher, subscriber) });
  await new Promise<void>((resolve) => http.listen(0, "127.0.0.1", resolve));
  const stop = async () => {
    await server.close();
    // The adapter ends its subscriptions without waiting for the replies.
    await subscriber.ping();
    await publisher.quit();
    await subscriber.quit();
  };
  return { server, url: `http://127.0.0.1:${(http.address() as AddressInfo).port}`, stop };
}

function connect(url: string): Promise<Socket> {
  const socket = io(url, { transports: ["websocket"], reconnection: false });
  return new Promise((resolve, reject) => {
    socket.on("connect", () => resolve(socket));
    socket.on("connect_error", reject);
  });
}

for (const adapter of ["createAdapter", "createShardedAdapter"] as const) {
  testFramework(`socket.io with ${adapter}()`, {
    "reaches the sockets of all servers": async (ports) => {
      const servers = [await startServer(ports[0], adapter), await startServer(ports[1], adapter)];
      const sockets = await Promise.all(servers.map(({ url }) => connect(url)));
      const received: string[] = [];
      for (const [i, socket] of sockets.entries()) {
        socket.on("news", (text: string, reply?: (text: string) => void) => {
          received.push(`${i}: ${text}`);
          reply?.(`reply ${i}`);
        });
      }
      const { server } = servers[0]!;
      await until("the servers know each other", async () => (await server.fetchSockets()).length === 2);
      server.emit("news", "hello");
      await until("both sockets got the event", () => received.length === 2);
      assertEquals(received.toSorted(), ["0: hello", "1: hello"]);
      const replies = await servers[1]!.server.timeout(5_000).emitWithAck("news", "question");
      assertEquals(replies.toSorted(), ["reply 0", "reply 1"]);
      for (const socket of sockets) socket.disconnect();
      for (const { stop } of servers) await stop();
    },
    // It leaves timers and handles for a while.
  }, { sanitize: false });
}
