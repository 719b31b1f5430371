/** The HTTP server of the stats port: methods, errors, access control, and slow, invalid or many requests. */
import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { defaultConf } from "../../conf/options/mod.ts";
import type { Conf } from "../../conf/options/schema.ts";
import { routes } from "../../core/admin/routes.ts";
import { startNode } from "../../mod.ts";
import { freePort } from "../support/program.ts";
import { rawRequest, type RawResponse, readAll, writeAll } from "../support/raw_http.ts";

interface ServedNode extends AsyncDisposable {
  readonly address: { readonly hostname: string; readonly port: number };
  readonly host: string;
  /** Sends a request, such as `GET /ping`, with these headers. */
  ask(request: string, ...headers: readonly string[]): Promise<RawResponse>;
  stop(): Promise<void>;
}

async function serve(settings: Partial<Conf> = {}): Promise<ServedNode> {
  const free = { kind: "tcp", host: "127.0.0.1", port: 0 } as const;
  const node = await startNode({ ...defaultConf(), listen: free, dynListen: free, statsListen: free, ...settings });
  const port = Number(node.addresses.stats.split(":").at(-1));
  const address = { hostname: "127.0.0.1", port };
  return {
    address,
    host: `127.0.0.1:${port}`,
    ask: (request, ...headers) => rawRequest(address, `${request} HTTP/1.1`, `Host: 127.0.0.1:${port}`, ...headers),
    stop: () => node.stop(),
    [Symbol.asyncDispose]: () => node.stop(),
  };
}

Deno.test("the stats port responds to GET and HEAD with the right content type", async () => {
  await using node = await serve();
  for (
    const [path, type] of [["/info", "application/json"], ["/", "application/json"], ["/ping", "text/plain"]] as const
  ) {
    const full = await node.ask(`GET ${path}`);
    const head = await node.ask(`HEAD ${path}`);
    assertEquals([full.status, head.status], [200, 200]);
    assertEquals(full.headers.get("content-type"), `${type}; charset=utf-8`);
    assertEquals(head.headers.get("content-type"), `${type}; charset=utf-8`);
    assertEquals([head.body, full.body.length], ["", Number(full.headers.get("content-length"))]);
  }
  assertEquals((await node.ask("GET /ping")).body, "OK\r\n");
  assertEquals(JSON.parse((await node.ask("GET /")).body).service, "dynomite");
  const browser = await node.ask("GET /", "Accept: text/html,application/xhtml+xml,*/*;q=0.8");
  assertEquals([browser.status, browser.headers.get("location")], [302, "ui"]);
});

Deno.test("the stats port lists the paths for an unknown path, and the allowed methods for a wrong one", async () => {
  await using node = await serve();
  for (const path of ["/describe", "/nothing", "/info/", "/peer/other", "/set_consistency/read"]) {
    const { status, body } = await node.ask(`GET ${path}`);
    assertEquals([path, status], [path, 404]);
    for (const route of routes) assertStringIncludes(body, `\n${route.path}\n`);
  }
  const help = await node.ask("GET /help");
  assertEquals(help.body, routes.map(({ path }) => `${path}\n`).join("") + "\n");
  for (
    const [request, allow] of [["POST /info", "GET, HEAD"], ["HEAD /loglevelup", "GET, POST"], [
      "PUT /ping",
      "GET, HEAD",
    ]]
  ) {
    const { status, headers } = await node.ask(request!, "Content-Length: 0");
    assertEquals([request, status, headers.get("allow")], [request, 405, allow]);
  }
  for (const path of ["/setloglevel/x", "/state/asleep", "/set_consistency/read/dc_two", "/owner", "/peer/up/nobody"]) {
    const { status, body } = await node.ask(`GET ${path}`);
    assertEquals([path, status, body.length > 10], [path, 400, true]);
  }
  assertEquals((await node.ask("GET /peer/up/%ff")).status, 400);
});

Deno.test("the stats port accepts changes with GET and POST", async () => {
  await using node = await serve();
  const level = async () => (await node.ask("GET /get_consistency")).body.split("\r\n")[0];
  assertEquals(await level(), "Read Consistency: DC_QUORUM");
  assertEquals((await node.ask("GET /set_consistency/read/dc_safe_quorum")).body, "OK\r\n");
  assertEquals(await level(), "Read Consistency: DC_SAFE_QUORUM");
  assertEquals((await node.ask("POST /set_consistency/read/dc_one", "Content-Length: 0")).body, "OK\r\n");
  assertEquals(await level(), "Read Consistency: DC_ONE");
});

Deno.test("the stats port refuses changes from other websites, under unknown host names, and through proxies", async () => {
  await using node = await serve();
  const change = (...headers: readonly string[]) => rawRequest(node.address, "GET /state/standby HTTP/1.1", ...headers);
  const refused = [
    ["Host: evil.example"],
    [`Host: ${node.host}`, "Origin: http://evil.example"],
    [`Host: ${node.host}`, "Sec-Fetch-Site: cross-site"],
    [`Host: ${node.host}`, "X-Forwarded-For: 203.0.113.9"],
  ];
  for (const headers of refused) {
    const { status, body } = await change(...headers);
    assertEquals([headers, status, body.includes("admin_token")], [headers, 403, true]);
  }
  assertEquals((await node.ask("GET /state/get_state")).body, "State: NORMAL\n");
  assertEquals((await change(`Host: ${node.host}`, `Origin: http://${node.host}`)).status, 200);
  assertEquals((await node.ask("GET /state/get_state")).body, "State: STANDBY\n");
});

Deno.test("the stats port with admin_token requires it, except for paths open to anyone", async () => {
  await using node = await serve({ adminToken: "s3cret" });
  for (const { path, access, changes } of routes) {
    const url = path.replaceAll(/<(\w+)[^>]*>/g, "$1");
    const { status, headers } = await node.ask(`GET ${url}`);
    // The only node of a cluster is never safe to stop.
    const expected = path === "/safe_to_stop" ? 503 : 200;
    if (access === "anyone") assertEquals([path, status, changes], [path, expected, undefined]);
    else if (access === "operator") {
      assertEquals([path, status, headers.get("www-authenticate")], [path, 401, 'Bearer realm="dynomite"']);
    }
  }
  assertEquals((await node.ask("GET /state/get_state", "Authorization: Bearer wrong")).status, 401);
  assertEquals((await node.ask("GET /state/get_state", "Authorization: Bearer s3cret")).body, "State: NORMAL\n");
});

const publicInterface = Deno.networkInterfaces().find(({ family, address }) =>
  family === "IPv4" && !address.startsWith("127.")
);

Deno.test({
  name: "the stats port without admin_token opens only some paths to remote callers",
  // A request to a public address of this machine counts as remote.
  ignore: publicInterface === undefined,
  async fn() {
    await using node = await serve({ statsListen: { kind: "tcp", host: "0.0.0.0", port: freePort() } });
    const at = { hostname: publicInterface!.address, port: node.address.port };
    for (const { path, access } of routes) {
      const url = path.replaceAll(/<(\w+)[^>]*>/g, "$1");
      const { status, body } = await rawRequest(at, `GET ${url} HTTP/1.1`, `Host: ${at.hostname}:${at.port}`);
      // Stopping the only node is never safe.
      const answered = path === "/safe_to_stop" ? 503 : 200;
      assertEquals([path, status], [path, access === "anyone" ? answered : 403]);
      if (status === 403) assertStringIncludes(body, "admin_token");
    }
    assertEquals((await node.ask("GET /state/get_state")).status, 200);
  },
});

function hasIpv6(): boolean {
  try {
    Deno.listen({ hostname: "::1", port: 0 }).close();
    return true;
  } catch {
    return false;
  }
}

Deno.test({
  name: "the stats port on :: treats ::1 and ::ffff:127.0.0.1 as this machine",
  ignore: !hasIpv6(),
  async fn() {
    await using node = await serve({ statsListen: { kind: "tcp", host: "::", port: freePort() } });
    const { port } = node.address;
    for (const [hostname, host] of [["::1", "[::1]"], ["127.0.0.1", "127.0.0.1"]] as const) {
      const { status } = await rawRequest({ hostname, port }, "GET /state/get_state HTTP/1.1", `Host: ${host}:${port}`);
      assertEquals([hostname, status], [hostname, 200]);
    }
  },
});

Deno.test("the stats port survives invalid and oversized requests", async () => {
  await using node = await serve();
  const long = "a".repeat(1_000_000);
  for (
    const lines of [
      [`GET /${long} HTTP/1.1`, `Host: ${node.host}`],
      ["GET /ping HTTP/1.1", `Host: ${node.host}`, `X-Long: ${long}`],
      ["GET /ping HTTP/1.1", `Host: ${node.host}`, ...Array.from({ length: 5_000 }, (_, i) => `X-${i}: a`)],
      ["GET /ping"],
      ["hello"],
    ]
  ) {
    using connection = await Deno.connect(node.address);
    // The server may close the connection before it has read everything.
    const writing = writeAll(connection, `${lines.join("\r\n")}\r\n\r\n`).catch(() => {});
    const answer = await readAll(connection);
    if (answer !== "") assertMatch(answer, /^HTTP\/1\.1 4\d\d /);
    await writing;
    assertEquals((await node.ask("GET /ping")).status, 200);
  }
  // The response doesn't wait for the body of the request.
  using connection = await Deno.connect(node.address);
  const head = ["POST /loglevelup HTTP/1.1", `Host: ${node.host}`, "Content-Length: 1000000000"];
  await writeAll(connection, `${head.join("\r\n")}\r\n\r\nabc`);
  const bytes = new Uint8Array(1024);
  const count = await connection.read(bytes);
  assertStringIncludes(new TextDecoder().decode(bytes.subarray(0, count!)), " 409 ");
});

Deno.test("the stats port responds although 200 clients are idle or slow, and the node can stop", async () => {
  const node = await serve();
  const texts = [
    "",
    "GET /in",
    `GET /info HTTP/1.1\r\nHost: ${node.host}\r\n`,
    `POST /loglevelup HTTP/1.1\r\nContent-Le`,
    `POST /ping HTTP/1.1\r\nHost: ${node.host}\r\nContent-Length: 1000\r\n\r\n`,
  ];
  const clients: Deno.Conn[] = [];
  try {
    for (let i = 0; i < 200; i++) clients.push(await Deno.connect(node.address));
    for (const [i, client] of clients.entries()) await writeAll(client, texts[i % texts.length]!);
    for (let i = 0; i < 20; i++) {
      // Slow clients send one byte at a time. Some connections may already be closed.
      for (const client of clients.slice(2, 40)) await writeAll(client, "a").catch(() => {});
      assertEquals((await node.ask("GET /info")).status, 200);
    }
  } finally {
    await node.stop();
    for (const client of clients) client.close();
  }
});
