/** connect-redis: HTTP servers that use different nodes share the sessions of express-session. */
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { assertEquals } from "@std/assert";
import { RedisStore } from "connect-redis";
import session from "express-session";
import { createClient } from "redis6";
import { type Ports, testFramework } from "../support/framework_nodes.ts";
import { until } from "../support/program.ts";

async function openStores(ports: Ports) {
  const clients = ports.map((port) => createClient({ socket: { host: "127.0.0.1", port } }));
  for (const client of clients) await client.connect();
  const [first, second] = clients.map((client) => new RedisStore({ client }));
  const close = async () => {
    for (const client of clients) await client.close();
  };
  return { first: first!, second: second!, close };
}

/** A server that counts the visits of a session. `/logout` ends it. */
async function startServer(store: RedisStore) {
  const handle = session({ store, secret: "secret", resave: false, saveUninitialized: false });
  const server = createServer((request, response) =>
    handle(request, response, () => {
      const { session } = request as IncomingMessage & {
        session: { visits?: number; destroy(done: () => void): void };
      };
      if (request.url === "/logout") return session.destroy(() => response.end("bye"));
      session.visits = (session.visits ?? 0) + 1;
      response.end(String(session.visits));
    })
  );
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, close: () => new Promise((resolve) => server.close(resolve)) };
}

/** Returns the body and the session's cookie. */
async function visit(url: string, cookie = ""): Promise<[string, string]> {
  const response = await fetch(url, { headers: { cookie, connection: "close" } });
  return [await response.text(), response.headers.get("set-cookie")?.split(";")[0] ?? cookie];
}

testFramework("connect-redis", {
  "keeps the session of a browser that visits both servers": async (ports) => {
    const { first, second, close } = await openStores(ports);
    const servers = [await startServer(first), await startServer(second)] as const;
    const [body, cookie] = await visit(servers[0].url);
    assertEquals(body, "1");
    assertEquals(await visit(servers[1].url, cookie), ["2", cookie]);
    assertEquals(await visit(servers[0].url, cookie), ["3", cookie]);
    assertEquals(await visit(`${servers[1].url}/logout`, cookie), ["bye", cookie]);
    assertEquals((await visit(servers[0].url, cookie))[0], "1");
    for (const server of servers) await server.close();
    await first.clear();
    await close();
  },

  "lists, counts and clears all sessions": async (ports) => {
    const { first, second, close } = await openStores(ports);
    const ids = Array.from({ length: 250 }, (_, i) => `session${i}`);
    const cookie = { originalMaxAge: null };
    await Promise.all(ids.map((id, i) => (i % 2 === 0 ? first : second).set(id, { cookie, user: id })));
    assertEquals(await second.length(), ids.length);
    assertEquals((await first.ids()).toSorted(), ids.toSorted());
    const all: { id: string; user: string }[] = await second.all();
    assertEquals(all.map(({ id }) => id).toSorted(), ids.toSorted());
    assertEquals(all.filter(({ id, user }) => id !== user), []);
    await first.clear();
    assertEquals([await second.length(), await second.all()], [0, []]);
    await close();
  },

  "ends a session when its latest cookie expires": async (ports) => {
    const { first, second, close } = await openStores(ports);
    const lasting = (ms: number) => ({ cookie: { originalMaxAge: ms, expires: new Date(Date.now() + ms) } });
    await first.set("short", lasting(1000));
    await first.set("touched", lasting(600_000));
    await first.set("long", lasting(600_000));
    await second.touch("touched", lasting(1000));
    for (const id of ["short", "touched"]) await until(`${id} has ended`, async () => await second.get(id) === null);
    assertEquals((await first.get("long")).cookie.originalMaxAge, 600_000);
    await close();
  },
});
