/** A node with few file descriptors, while someone opens more connections than it can have. */
import { assertEquals, assertMatch } from "@std/assert";
import { freePort, Program, until } from "../support/program.ts";
import { rawRequest } from "../support/raw_http.ts";
import { startRedis, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { answerTo } from "../support/until.ts";

interface LimitedNode extends AsyncDisposable {
  readonly ports: { readonly clients: number; readonly peers: number; readonly stats: number };
  readonly program: Program;
  log(): Promise<string>;
}

/** Starts the program with at most `limit` file descriptors. */
async function startLimited(limit: number, server: string, softLimit = limit): Promise<LimitedNode> {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_descriptors_" });
  const ports = { clients: freePort(), peers: freePort(), stats: freePort() };
  const conf = {
    listen: `127.0.0.1:${ports.clients}`,
    dyn_listen: `127.0.0.1:${ports.peers}`,
    stats_listen: `127.0.0.1:${ports.stats}`,
    servers: [server],
  };
  await Deno.writeTextFile(`${folder}/node.yml`, JSON.stringify({ dyn_o_mite: conf }));
  const limited = ["sh", "-c", `ulimit -n ${limit}; ulimit -Sn ${softLimit}; exec "$@"`, "sh"];
  const program = await Program.start(["-c", `${folder}/node.yml`, "-o", `${folder}/node.log`], folder, limited);
  return {
    ports,
    program,
    log: () => Deno.readTextFile(`${folder}/node.log`),
    async [Symbol.asyncDispose]() {
      await program[Symbol.asyncDispose]();
      await Deno.remove(folder, { recursive: true });
    },
  };
}

/** Connections that send nothing. */
class IdleConnections implements Disposable {
  readonly #open: Deno.Conn[] = [];

  static async open(port: number, count: number): Promise<IdleConnections> {
    const idle = new IdleConnections();
    for (let i = 0; i < count; i++) idle.#open.push(await Deno.connect({ hostname: "127.0.0.1", port }));
    return idle;
  }
  [Symbol.dispose](): void {
    for (const connection of this.#open.splice(0)) connection.close();
  }
}

/** Fails if the node doesn't accept the client, or doesn't answer it. */
async function setByNewClient(port: number): Promise<string> {
  using client = await RespClient.connect(port);
  return (await answerTo("a new client", client.call("SET", "a", "1"))).text;
}

async function pingStats(port: number): Promise<number> {
  const at = { hostname: "127.0.0.1", port };
  return (await rawRequest(at, "GET /ping HTTP/1.1", `Host: 127.0.0.1:${port}`)).status;
}

for (const flooded of ["stats", "peers"] as const) {
  for (const [limit, count] of [[1024, 1100], [160, 300]] as const) {
    Deno.test(`${count} idle connections to the port for ${flooded} leave room for clients at ${limit} descriptors`, async () => {
      await using node = await startLimited(limit, "embedded");
      {
        using _idle = await IdleConnections.open(node.ports[flooded], count);
        // In the middle of the flood a client may be refused for a moment.
        await until("a new client is accepted", async () => (await setByNewClient(node.ports.clients)) === "OK");
        assertEquals(await pingStats(node.ports.stats), 200);
      }
      await until("clients are accepted again", async () => (await setByNewClient(node.ports.clients)) === "OK");
      node.program.kill("SIGTERM");
      assertEquals((await node.program.ended()).code, 0);
    });
  }
}

testWith(
  ["redis-server"],
  "clients that use up all descriptors leave some for the datastore and the stats port",
  async () => {
    const port = freePort();
    const first = await startRedis({ port });
    await using node = await startLimited(200, `127.0.0.1:${port}`);
    using early = await RespClient.connect(node.ports.clients);
    assertEquals((await early.call("SET", "a", "1")).text, "OK");
    {
      using _idle = await IdleConnections.open(node.ports.clients, 300);
      assertEquals(await setByNewClient(node.ports.clients), "ERR max number of clients reached");
      assertEquals(await pingStats(node.ports.stats), 200);
      await first[Symbol.asyncDispose]();
      await using _second = await startRedis({ port });
      await until("the node has a new link to its datastore", async () => (await early.call("GET", "a")).type !== "-");
    }
    await using _third = await startRedis({ port });
    await until("new clients are accepted again", async () => (await setByNewClient(node.ports.clients)) === "OK");
    await until("the end of the shortage is logged", async () => (await node.log()).includes("available again"));
    const lines = (await node.log()).split("\n").filter((line) => /descriptors|can't accept/.test(line));
    assertEquals(lines.length, 2);
    assertMatch(lines[0]!, /refusing new clients: the process has fewer than 32 free file descriptors/);
  },
);

/** Fails unless the node serves this many clients at once. Returns its `maxclients`. */
async function serve(node: LimitedNode, count: number): Promise<string> {
  using stack = new DisposableStack();
  const clients: RespClient[] = [];
  for (let i = 0; i < count; i++) {
    clients.push(stack.use(await RespClient.connect(node.ports.clients)));
    assertEquals((await clients[i]!.call("PING")).text, "PONG", `client ${i}`);
  }
  const maxclients = /^maxclients:(\d+)/m.exec((await clients[0]!.call("INFO", "clients")).text)![1]!;
  assertMatch(JSON.stringify(await clients[0]!.call("CONFIG", "GET", "maxclients")), new RegExp(`"${maxclients}"`));
  return maxclients;
}

Deno.test({
  name: "a node raises its soft limit of open files to the hard limit, and reports how many clients fit",
  ignore: Deno.build.os !== "linux",
  async fn() {
    await using node = await startLimited(400, "embedded", 128);
    assertEquals(await serve(node, 304), "304");
    await until("the limit is logged", async () => (await node.log()).includes("open files leaves room"));
    assertMatch(await node.log(), /the limit of 400 open files leaves room for about 304 clients/);
  },
});
