/** The log of a real process: under load, with a full disk or a closed pipe, and during log rotation. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { fileOutput, Log } from "../../conf/setup/process/log.ts";
import { LINES_MAX, PERIOD_MS } from "../../core/system/repeat_limiter.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { freePort, Program, until } from "../support/program.ts";
import { isInstalled } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";

/** Different messages that one of these nodes logs. */
const MESSAGES_MAX = 12;

async function folderFor(
  name: string,
): Promise<AsyncDisposable & { path(file: string): string; readonly folder: string }> {
  const folder = await Deno.makeTempDir({ prefix: `dynomite_${name}_` });
  return {
    folder,
    path: (file) => `${folder}/${file}`,
    [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }),
  };
}

function conf(port: number, ...lines: readonly string[]): string {
  const all = [`listen: 127.0.0.1:${port}`, `stats_listen: 127.0.0.1:${freePort()}`, ...lines];
  return ["dyn_o_mite:", ...all.map((line) => `  ${line}`), ""].join("\n");
}

/** Sends `text` and reads until the node closes the connection. */
async function send(port: number, text: string): Promise<void> {
  using connection = await Deno.connect({ hostname: "127.0.0.1", port });
  try {
    await connection.write(new TextEncoder().encode(text));
    await connection.closeWrite();
    const bytes = new Uint8Array(65536);
    while (await connection.read(bytes) !== null);
  } catch {
    // The node may reset the connection.
  }
}

async function repeat(count: number, concurrency: number, act: () => Promise<void>): Promise<void> {
  let left = count;
  const worker = async () => {
    while (left-- > 0) await act();
  };
  await Promise.all(Array.from({ length: concurrency }, worker));
}

Deno.test("20,000 failing requests and 3,000 connections write a bounded number of log lines", async (test) => {
  await using here = await folderFor("log");
  const startedAt = Date.now();
  // A datastore that never replies.
  using silentDatastore = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const connections: Deno.Conn[] = [];
  const accepting = (async () => {
    for await (const connection of silentDatastore) connections.push(connection);
  })();
  const ports = { silent: freePort(), unreachable: freePort(), peers: freePort() };
  const common = ["timeout: 50", "client_connections: 20"];
  const silentPort = (silentDatastore.addr as Deno.NetAddr).port;
  await Deno.writeTextFile(
    here.path("silent.yml"),
    conf(ports.silent, ...common, `servers: ["127.0.0.1:${silentPort}:1"]`),
  );
  await Deno.writeTextFile(
    here.path("unreachable.yml"),
    conf(
      ports.unreachable,
      ...common,
      `servers: ["127.0.0.1:${freePort()}:1"]`,
      `dyn_listen: 127.0.0.1:${ports.peers}`,
    ),
  );
  const start = (name: string) => Program.start(["-c", `${name}.yml`, "-o", `${name}.log`, "-v", "6"], here.folder);
  {
    await using silent = await start("silent");
    await using unreachable = await start("unreachable");
    await test.step("requests to a silent and to an unreachable datastore", async () => {
      for (const port of [ports.silent, ports.unreachable]) {
        using client = await RespClient.connect(port);
        const requests = Array.from(
          { length: 100 },
          (_, i) => [i % 2 === 0 ? "GET" : "SET", `key${i}`, "value"].slice(0, i % 2 === 0 ? 2 : 3),
        );
        for (let round = 0; round < 100; round++) {
          const replies = await client.pipeline(requests);
          assertEquals(replies.every(({ type }) => type === "-"), true);
        }
      }
    });
    await test.step("malformed requests and HTTP", async () => {
      await repeat(500, 10, () => send(ports.unreachable, "*1\r\n$-5\r\n"));
      await repeat(500, 10, () => send(ports.unreachable, "GET / HTTP/1.1\r\nHost: here\r\n\r\n"));
      await repeat(500, 10, () => send(ports.peers, "*1\r\nno peer\r\n"));
    });
    await test.step("clients above client_connections", async () => {
      await repeat(1500, 100, () => send(ports.unreachable, "PING\r\n"));
    });
    for (const port of [ports.silent, ports.unreachable]) {
      using client = await RespClient.connect(port);
      assertEquals((await client.call("ECHO", "up")).text, "up", "the node still replies");
    }
    for (const node of [silent, unreachable]) {
      node.kill("SIGTERM");
      assertEquals((await node.ended()).code, 0);
    }
  }
  silentDatastore.close();
  for (const connection of connections) connection.close();
  await accepting;
  for (const name of ["silent", "unreachable"]) {
    const lines = (await Deno.readTextFile(here.path(`${name}.log`))).trimEnd().split("\n");
    const periods = 1 + Math.ceil((Date.now() - startedAt) / PERIOD_MS);
    const linesMax = MESSAGES_MAX * (LINES_MAX + 1) * periods;
    assert(
      lines.length < linesMax,
      `${lines.length} lines, expected fewer than ${linesMax}:\n${lines.slice(0, 200).join("\n")}`,
    );
    for (const line of lines) assertMatch(line, /^\[[-\d]+ [:.\d]+\] (error|warn|notice|info): \S/);
    assert(
      lines.some((line) => line.includes(name === "silent" ? "ejected after" : "; reconnecting")),
      lines.join("\n"),
    );
    if (name === "unreachable") assert(lines.some((line) => line.includes("repeated ")), lines.join("\n"));
  }
});

Deno.test("A JSON log has the peer, its rack and the reason when a peer goes down and comes back", async () => {
  const places = [{ rack: "r1", tokens: [0] }, { rack: "r2", tokens: [0] }];
  await using cluster = await startConfiguredCluster(places, [
    "log_format: json",
    "enable_gossip: false",
    "replication: leaderless",
  ]);
  const linked = async () => (await cluster.node(0).stats()).peer_connections!;
  await cluster.node(1).crash();
  using client = await cluster.node(0).connect();
  await until("the crash is noticed", async () => await linked() === 0, 30_000);
  assertEquals((await client.call("SET", "key", "value")).type, "+");
  await cluster.node(1).startFromFile();
  await until("the peer is back", async () => await linked() === 1, 30_000);
  const program = cluster.node(0).process;
  program.kill("SIGTERM");
  const lines = (await program.ended()).stderr.trimEnd().split("\n").map((line) => JSON.parse(line));
  const peer = /^127\.0\.0\.2:\d+$/;
  const about = lines.filter((line) => line.category === "dynomite.peers");
  const down = about.find(({ message }) => message.endsWith("; reconnecting"));
  assertMatch(down.peer, peer);
  assertEquals([down.level, down.rack, down.datacenter], ["warn", "r2", "dc1"]);
  assert(down.reason.length > 0);
  const missed = about.find(({ message }) => message.includes(" missed "));
  assertMatch(missed.peer, peer);
  assertEquals([missed.level, missed.count], ["warn", 1]);
  const back = about.find(({ message }) => message.includes("is reachable again"));
  assertEquals([back.level, back.rack, back.peer], ["notice", "r2", down.peer]);
});

Deno.test("Log.reopen() loses no line after the file was renamed", async () => {
  await using here = await folderFor("rotate");
  const log = new Log(fileOutput(here.path("node.log")), 5, "json");
  for (let n = 0; n < 1000; n++) {
    log.notice("line {n}", { n });
    if (n % 100 === 49) await Deno.rename(here.path("node.log"), here.path(`node.log.${Math.floor(n / 100)}`));
    if (n % 100 === 60) assertEquals(log.reopen(), true);
  }
  await log.close();
  const names = [...Array.from({ length: 10 }, (_, i) => `node.log.${i}`), "node.log"];
  const texts = await Promise.all(names.map((name) => Deno.readTextFile(here.path(name))));
  const numbers = texts.join("").trimEnd().split("\n").map((line) => JSON.parse(line).n);
  assertEquals(numbers, Array.from({ length: 1000 }, (_, n) => n));
});

Deno.test("Log.reopen() continues with the old file when the new one can't be opened", async () => {
  await using here = await folderFor("rotate");
  await Deno.mkdir(here.path("logs"));
  const log = new Log(fileOutput(here.path("logs/node.log")), 5, "text");
  await Deno.rename(here.path("logs"), here.path("moved"));
  let problem = "";
  try {
    log.reopen();
  } catch (error) {
    problem = String(error);
  }
  log.notice("still here");
  await log.close();
  assertMatch(problem, /No such file/);
  assertMatch(await Deno.readTextFile(here.path("moved/node.log")), /notice: still here\n$/);
});

Deno.test({
  name: "A node keeps running with a full disk, and reports the lost log lines after SIGHUP",
  ignore: !isInstalled("bash"),
  async fn() {
    await using here = await folderFor("full");
    const port = freePort();
    await Deno.writeTextFile(here.path("node.yml"), conf(port, "servers: [embedded]", "log_format: json"));
    // The process may write files up to 1 GiB, and the log file is 10 bytes smaller: the next line is cut, later ones
    // fail.
    await Deno.create(here.path("node.log")).then((file) => file.close());
    await Deno.truncate(here.path("node.log"), 2 ** 30 - 10);
    const bounded = ["bash", "-c", `ulimit -f ${2 ** 20}; trap "" XFSZ; exec "$@"`, "bash"];
    await using node = await Program.start(["-c", "node.yml", "-o", "node.log"], here.folder, bounded);
    node.kill("SIGTTIN");
    using client = await RespClient.connect(port);
    assertEquals((await client.call("SET", "key", "value")).type, "+");
    assertEquals((await Deno.stat(here.path("node.log"))).size, 2 ** 30);
    await Deno.remove(here.path("node.log"));
    node.kill("SIGHUP");
    const log = () => Deno.readTextFile(here.path("node.log")).catch(() => "");
    await until("the log is written again", async () => (await log()).includes("log file reopened"), 30_000);
    const [loss, reopened] = (await log()).trimEnd().split("\n").map((line) => JSON.parse(line));
    assertMatch(loss.message, /^lost \d+ log lines: File too large/);
    assertEquals(reopened.action, "log file reopened");
    node.kill("SIGTERM");
    assertEquals((await node.ended()).code, 0);
  },
});

Deno.test({
  name: "A node keeps running when its stderr is closed",
  ignore: !isInstalled("bash"),
  async fn() {
    await using here = await folderFor("closed_stderr");
    const port = freePort();
    await Deno.writeTextFile(
      here.path("node.yml"),
      conf(port, "servers: [embedded]", `dyn_listen: 127.0.0.1:${freePort()}`),
    );
    // `true` exits immediately, so writes to it fail with a broken pipe.
    const command = ["bash", "-c", 'exec "$@" 2> >(exec true)', "bash"];
    await using node = await Program.start(["-c", "node.yml", "-v", "11"], here.folder, command);
    using client = await RespClient.connect(port);
    for (let i = 0; i < 20; i++) await send(port, "GET / HTTP/1.1\r\n\r\n");
    node.kill("SIGHUP");
    assertEquals((await client.call("PING")).type, "+");
    node.kill("SIGTERM");
    assertEquals((await node.ended()).code, 0);
  },
});

Deno.test({
  name: "A node serves clients and stops while nothing reads its stderr",
  ignore: Deno.build.os !== "linux" || !isInstalled("bash"),
  async fn() {
    await using here = await folderFor("blocked_stderr");
    const port = freePort();
    await Deno.writeTextFile(here.path("node.yml"), conf(port, "servers: [embedded]"));
    const command = ["bash", "-c", 'mkfifo log; exec 2<>log; head -c 65536 /dev/zero >&2; exec "$@"', "bash"];
    await using node = await Program.start(["-c", "node.yml", "-v", "11"], here.folder, command);
    using client = await RespClient.connect(port);
    assertEquals((await client.call("SET", "key", "value")).type, "+");
    node.kill("SIGTERM");
    assertEquals((await node.ended()).code, 0);
  },
});

Deno.test("LogQueue.flushAtExit() writes the last line, even after a write that is in flight", async () => {
  for (const between of ["", "await 0;"]) {
    const code = `import { Log, stderrOutput } from "${import.meta.resolve("../../conf/setup/process/log.ts")}";
      const log = new Log(stderrOutput(), 5, "text");
      log.error("first"); ${between} log.error("last"); log.queue.flushAtExit(); Deno.exit(1);`;
    const { stderr } = await new Deno.Command(Deno.execPath(), { args: ["eval", code] }).output();
    assertMatch(new TextDecoder().decode(stderr), /error: first\n.*error: last\n$/);
  }
});
