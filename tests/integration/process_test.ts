/** The program as a process: flags, exit codes, signals, pid file, log and daemon mode. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import process from "node:process";
import { type Ended, freePort, Program, runProgram, until } from "../support/program.ts";
import { encodeCommand, joined, RespClient } from "../support/resp_client.ts";
import { HANG_MS } from "../support/until.ts";

interface Workspace extends AsyncDisposable {
  readonly folder: string;
  readonly port: number;
  path(name: string): string;
  write(name: string, text: string | Uint8Array): Promise<string>;
  read(name: string): Promise<string>;
  exists(name: string): Promise<boolean>;
}

/**
 * A temporary folder with a configuration in `node.yml`, which uses free ports and has `lines` at its end. The
 * datastore isn't running: these tests only send ECHO, which the node answers itself.
 */
async function createWorkspace(...lines: string[]): Promise<Workspace> {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_process_" });
  const port = freePort();
  const path = (name: string) => `${folder}/${name}`;
  const workspace: Workspace = {
    folder,
    port,
    path,
    async write(name, text) {
      if (typeof text === "string") await Deno.writeTextFile(path(name), text);
      else await Deno.writeFile(path(name), text);
      return path(name);
    },
    read: (name) => Deno.readTextFile(path(name)),
    exists: (name) => Deno.stat(path(name)).then(() => true, () => false),
    [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }),
  };
  await workspace.write(
    "node.yml",
    [
      "dyn_o_mite:",
      `  listen: 127.0.0.1:${port}`,
      `  stats_listen: 127.0.0.1:${freePort()}`,
      `  servers: ["127.0.0.1:${freePort()}:1"]`,
      ...lines.map((line) => `  ${line}`),
      "",
    ].join("\n"),
  );
  return workspace;
}

/** What the node at this port echoes, or undefined if none listens there. */
async function echo(port: number): Promise<string | undefined> {
  try {
    using conn = await Deno.connect({ hostname: "127.0.0.1", port });
    await conn.write(new TextEncoder().encode("ECHO up\r\n"));
    const bytes = new Uint8Array(64);
    const count = await conn.read(bytes);
    return count === null ? undefined : new TextDecoder().decode(bytes.subarray(0, count));
  } catch {
    return undefined;
  }
}

function assertEnd(end: Ended, code: number): void {
  assertEquals(end.code, code, `stdout:\n${end.stdout}\nstderr:\n${end.stderr}`);
}

Deno.test("--help, --version and --describe-stats print to stdout and exit with 0", async () => {
  await using here = await createWorkspace();
  const help = await runProgram(["-h"], here.folder);
  assertEnd(help, 0);
  assertMatch(help.stdout, /^This is dynomite-\d+\.\d+\.\d+(?: \(commit [0-9a-f]{12}\+?\))?\n\nUsage: dynomite /);
  assertStringIncludes(help.stdout, "  -c, --conf-file=S");
  assertEquals(help.stderr, "");
  const options = await runProgram(["--help", "options"], here.folder);
  assertEnd(options, 0);
  assertStringIncludes(options.stdout, "  max_request_bytes (");
  const version = await runProgram(["--version"], here.folder);
  assertEnd(version, 0);
  assertMatch(version.stdout, /^This is dynomite-\d+\.\d+\.\d+(?: \(commit [0-9a-f]{12}\+?\))?\n$/);
  const stats = await runProgram(["-D"], here.folder);
  assertEnd(stats, 0);
  assertStringIncludes(stats.stdout, '\npool stats:\n  client_eof          "# eof on client connections"\n');
  assertStringIncludes(stats.stdout, "\nserver stats:\n");
});

Deno.test("an invalid flag prints the error and the usage to stderr and exits with 1", async () => {
  await using here = await createWorkspace();
  const end = await runProgram(["-v", "loud"], here.folder);
  assertEnd(end, 1);
  assertEquals(end.stdout, "");
  assertMatch(end.stderr, /^dynomite: option -v: expected an integer from 0 to 11, got "loud"\nUsage: dynomite /);
});

Deno.test("-t exits with 0 for a valid file, and prints every error of an invalid one and exits with 1", async () => {
  await using here = await createWorkspace("mbuf_size: 16384");
  const valid = await runProgram(["-t", "-c", "node.yml"], here.folder);
  assertEnd(valid, 0);
  assertMatch(valid.stderr, /^node\.yml:5: mbuf_size: .*\ndynomite: configuration file 'node\.yml' syntax is valid\n$/);

  await here.write("bad.yml", "dyn_o_mite:\n  lisen: 127.0.0.1:8102\n  timeout: soon\n");
  const bad = await runProgram(["-t", "-c", "bad.yml"], here.folder);
  assertEnd(bad, 1);
  assertEquals(bad.stderr.replaceAll(/; expected .*/g, "").split("\n"), [
    "bad.yml: servers: missing",
    "bad.yml: listen: missing, a node needs it or listen_tls",
    "bad.yml:2: lisen: unknown option; did you mean listen?",
    'bad.yml:3: timeout: expected an integer from 1 to 2147483647, in ms or with a unit, such as 5s or 2m, got "soon"',
    "dynomite: configuration file 'bad.yml' syntax is invalid",
    "",
  ]);
});

Deno.test("a node starts with a seed that can't be resolved, and reports options that aren't implemented, also with -t", async () => {
  const peerPort = freePort();
  await using here = await createWorkspace(
    `dyn_listen: 127.0.0.1:${peerPort}`,
    "tokens: 7",
    "dyn_seeds: [no-such-host.invalid:8101:rack2:localdc:7]",
    "read_repairs_enabled: true",
  );
  const tested = await runProgram(["-t", "-c", "node.yml"], here.folder);
  assertEnd(tested, 0);
  const notice = /node\.yml:8: read_repairs_enabled: no effect: /;
  assertMatch(tested.stderr, notice);
  await using node = await Program.start(["-c", "node.yml"], here.folder);
  assertStringIncludes(node.banner, `  peers    127.0.0.1:${peerPort}\n`);
  assertEquals(await echo(here.port), "$2\r\nup\r\n");
  node.kill("SIGTERM");
  const end = await node.ended();
  assertEnd(end, 0);
  assertMatch(end.stderr, notice);
});

Deno.test("a node doesn't start without the key for a link that has to be encrypted", async () => {
  const peers = [`dyn_listen: 127.0.0.1:${freePort()}`, "tokens: 7", "dyn_seeds: [10.0.0.2:8101:rack2:dc2:7]"];
  await using here = await createWorkspace(...peers, "secure_server_option: datacenter", "pem_key_file: none.pem");
  const end = await runProgram(["-c", "node.yml"], here.folder);
  assertEnd(end, 1);
  assertStringIncludes(end.stderr, "dynomite: failed to start: pem_key_file none.pem: file not found");
});

Deno.test("an unreadable configuration file has its own error", async () => {
  await using here = await createWorkspace();
  await here.write("empty.yml", "");
  await here.write("binary.yml", Uint8Array.of(0xff, 0xfe, 0x00));
  const cases = [
    ["missing.yml", "missing.yml: file not found"],
    [".", ".: expected a file, got a directory"],
    ["empty.yml", "empty.yml: expected a pool"],
    ["binary.yml", "binary.yml: expected text in UTF-8, or in UTF-16"],
  ] as const;
  for (const [name, message] of cases) {
    const end = await runProgram(["-c", name], here.folder);
    assertEnd(end, 1);
    assert(end.stderr.startsWith(message), end.stderr);
  }
});

Deno.test("without -c a node uses conf/dynomite.yml if it exists, or else the built-in configuration", async () => {
  await using here = await createWorkspace();
  const builtIn = await runProgram(["-t"], here.folder);
  assertEnd(builtIn, 0);
  assertStringIncludes(builtIn.stderr, "'conf/dynomite.yml (built in)' syntax is valid");
  await Deno.mkdir(here.path("conf"));
  await here.write("conf/dynomite.yml", "dyn_o_mite: {listen: 127.0.0.1:1}\n");
  const own = await runProgram(["-t"], here.folder);
  assertEnd(own, 1);
  assertStringIncludes(own.stderr, "conf/dynomite.yml: servers: missing");
});

Deno.test("a node has a pid file while it runs, and stops on SIGTERM and SIGINT", async () => {
  await using here = await createWorkspace();
  for (const signal of ["SIGTERM", "SIGINT"] as const) {
    await using node = await Program.start(["-c", "node.yml", "-p", "node.pid"], here.folder);
    assertStringIncludes(node.banner, `try: redis-cli -p ${here.port}\n`);
    assertEquals(await here.read("node.pid"), `${node.pid}\n`);
    assertEquals(await echo(here.port), "$2\r\nup\r\n");
    node.kill(signal);
    const end = await node.ended();
    assertEnd(end, 0);
    assertStringIncludes(end.stderr, `(${signal}) received: stopping`);
    assertEquals(await here.exists("node.pid"), false);
    assertEquals(await echo(here.port), undefined);
  }
});

Deno.test("a node whose address is in use exits with 1 and leaves no pid file", async () => {
  await using here = await createWorkspace();
  const peerPort = freePort();
  await here.write(
    "peers.yml",
    (await here.read("node.yml")).replace("  servers:", `  dyn_listen: 127.0.0.1:${peerPort}\n  servers:`),
  );
  for (const [name, key, port] of [["node.yml", "listen", here.port], ["peers.yml", "dyn_listen", peerPort]] as const) {
    using _other = Deno.listen({ hostname: "127.0.0.1", port });
    const end = await runProgram(["-c", name, "-p", "node.pid"], here.folder);
    assertEnd(end, 1);
    assertEquals(end.stderr, `dynomite: failed to start: ${key} 127.0.0.1:${port}: address already in use\n`);
    assertEquals(await here.exists("node.pid"), false);
  }
});

Deno.test("a node doesn't start while the process in the pid file runs, and replaces the file of a dead process", async () => {
  await using here = await createWorkspace();
  await here.write("node.pid", String(Deno.pid));
  const refused = await runProgram(["-c", "node.yml", "-p", "node.pid"], here.folder);
  assertEnd(refused, 1);
  assertEquals(
    refused.stderr,
    `dynomite: failed to start: pid file node.pid: process ${Deno.pid} is already running\n`,
  );
  assertEquals(await here.read("node.pid"), String(Deno.pid));

  const dead = new Deno.Command("true").spawn();
  await dead.status;
  for (const stale of [String(dead.pid), "", "no number\n"]) {
    await here.write("node.pid", stale);
    await using node = await Program.start(["-c", "node.yml", "-p", "node.pid"], here.folder);
    assertEquals(await here.read("node.pid"), `${node.pid}\n`);
    node.kill("SIGTERM");
    assertEnd(await node.ended(), 0);
  }
});

Deno.test("-s, -a and -g override the configuration file, before it is checked", async () => {
  await using here = await createWorkspace();
  const clash = await runProgram(["-t", "-c", "node.yml", "-a", "127.0.0.1", "-s", String(here.port)], here.folder);
  assertEnd(clash, 1);
  assertStringIncludes(clash.stderr, `overlaps listen (127.0.0.1:${here.port})`);
  const gossip = await runProgram(["-t", "-c", "node.yml", "-g"], here.folder);
  assertEnd(gossip, 1);
  assertStringIncludes(gossip.stderr, "node.yml: dyn_listen: missing");
  const statsPort = freePort();
  await using node = await Program.start(["-c", "node.yml", "-s", String(statsPort)], here.folder);
  const response = await fetch(`http://127.0.0.1:${statsPort}/ping`);
  await response.body?.cancel();
  assertEquals(response.status, 200);
  node.kill("SIGTERM");
  assertEnd(await node.ended(), 0);
});

Deno.test("SIGHUP reopens the log file, SIGTTIN and SIGTTOU change the log level", async () => {
  await using here = await createWorkspace();
  await using node = await Program.start(["-c", "node.yml", "-o", "node.log", "-v", "5", "-m", "512"], here.folder);
  assertStringIncludes(await here.read("node.log"), "notice: -m has no effect");
  await Deno.rename(here.path("node.log"), here.path("node.log.1"));
  node.kill("SIGHUP");
  await until("the log is reopened", () => here.exists("node.log"));
  const logged = (text: string) =>
    until(`the log says ${text}`, async () => (await here.read("node.log")).includes(text));
  await logged("(SIGHUP) received: log file reopened");
  node.kill("SIGTTIN");
  await logged("(SIGTTIN) received: log level is now 6");
  node.kill("SIGTTOU");
  await logged("(SIGTTOU) received: log level is now 5");
  node.kill("SIGUSR2");
  await logged("(SIGUSR2) received: ignored");
  assertEquals((await here.read("node.log.1")).includes("SIGTTIN"), false);
  node.kill("SIGTERM");
  assertEnd(await node.ended(), 0);
});

Deno.test("log_format: json writes one object per line", async () => {
  await using here = await createWorkspace("log_format: json");
  await using node = await Program.start(["-c", "node.yml"], here.folder);
  node.kill("SIGTERM");
  const end = await node.ended();
  assertEnd(end, 0);
  const lines = (end.stdout + end.stderr).trimEnd().split("\n").map((line) => JSON.parse(line));
  assert(lines.length >= 3);
  for (const line of lines) {
    assertEquals(Object.keys(line).slice(0, 4), ["time", "level", "category", "message"]);
    assertMatch(line.time, /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/);
  }
  assertEquals(lines.find(({ signal }) => signal === "SIGTERM")?.action, "stopping");
});

Deno.test("log_format: json also applies to a failed start", async () => {
  await using here = await createWorkspace("log_format: json");
  using _taken = Deno.listen({ hostname: "127.0.0.1", port: here.port });
  const end = await runProgram(["-c", "node.yml"], here.folder);
  assertEnd(end, 1);
  const { level, message, reason } = JSON.parse(end.stderr);
  assertEquals([level, end.stdout], ["error", ""]);
  assertMatch(reason, new RegExp(`^listen 127\\.0\\.0\\.1:${here.port}: address already in use`));
  assertEquals(message, `failed to start: ${reason}`);
});

Deno.test("log_format: json also applies to an invalid configuration, except with -t", async () => {
  await using here = await createWorkspace("log_format: json", "timeout: soon");
  const end = await runProgram(["-c", "node.yml"], here.folder);
  assertEnd(end, 1);
  assertMatch(JSON.parse(end.stdout + end.stderr).message, /^failed to start: node.yml:\d+: timeout: expected/);
  for (const flag of ["-t", "--set=log_format=text"]) {
    assertMatch((await runProgram(["-c", "node.yml", flag], here.folder)).stderr, /^node.yml:\d+: timeout/);
  }
});

Deno.test("-d exits with 0 when the daemon is ready; the daemon has its own session", async () => {
  await using here = await createWorkspace();
  const end = await runProgram(["-d", "-c", "node.yml", "-p", "node.pid", "-o", "node.log"], here.folder);
  assertEnd(end, 0);
  const pid = Number(await here.read("node.pid"));
  try {
    assertStringIncludes(end.stdout, `try: redis-cli -p ${here.port}\n`);
    assertEquals(await echo(here.port), "$2\r\nup\r\n");
    // The sixth field of /proc/PID/stat is the session, named after the process that leads it.
    if (Deno.build.os === "linux") {
      const stat = await Deno.readTextFile(`/proc/${pid}/stat`);
      assertEquals(Number(stat.slice(stat.lastIndexOf(")")).split(" ")[4]), pid);
    }
    const second = await runProgram(["-d", "-c", "node.yml", "-p", "node.pid", "-o", "node.log"], here.folder);
    assertEnd(second, 1);
    assertEquals(second.stderr, `dynomite: failed to start: pid file node.pid: process ${pid} is already running\n`);
  } finally {
    process.kill(pid, "SIGTERM");
  }
  await until("the daemon has exited", async () => !await here.exists("node.pid"));
  assertEquals(await echo(here.port), undefined);
  await until(
    "the log has the last line",
    async () => (await here.read("node.log")).includes("stopped: all requests were answered"),
  );
});

Deno.test("-d exits with 1 and prints the reason when the daemon fails to start", async () => {
  await using here = await createWorkspace();
  using _other = Deno.listen({ hostname: "127.0.0.1", port: here.port });
  const end = await runProgram(["-d", "-c", "node.yml", "-o", "node.log"], here.folder);
  assertEnd(end, 1);
  assertEquals(end.stderr, `dynomite: failed to start: listen 127.0.0.1:${here.port}: address already in use\n`);
  assertStringIncludes(await here.read("node.log"), "error: failed to start: listen");
  const noLog = await runProgram(["-d", "-c", "node.yml", "-o", "missing/node.log"], here.folder);
  assertEnd(noLog, 1);
  assertStringIncludes(noLog.stderr, "missing/node.log");
});

Deno.test("a node exits immediately on another signal, but not if that comes within a second", async () => {
  await using here = await createWorkspace(`timeout: ${HANG_MS}`);
  await using node = await Program.start(["-c", "node.yml"], here.folder);
  const client = await Deno.connect({ hostname: "127.0.0.1", port: here.port });
  try {
    // A reply that has begun, and doesn't fit into the kernel's buffers, delays the stop until `timeout`.
    const request = joined(encodeCommand(["ECHO", "x".repeat(24 * 2 ** 20)]));
    for (let sent = 0; sent < request.length;) sent += await client.write(request.subarray(sent));
    const first = new Uint8Array(1);
    await client.read(first);
    assertEquals(new TextDecoder().decode(first), "$");
    node.kill("SIGTERM");
    node.kill("SIGTERM");
    await until("it accepts no new clients", () => echo(here.port).then((answer) => answer === undefined));
    await new Promise((resolve) => setTimeout(resolve, 1000));
    node.kill("SIGINT");
    const end = await node.ended();
    assertEnd(end, 130);
    assertStringIncludes(end.stderr, "(SIGINT) received: exiting immediately");
  } finally {
    client.close();
  }
});

Deno.test("--port and --data override the port for clients and the embedded engine's file", async () => {
  await using here = await createWorkspace();
  const port = freePort();
  const args = ["-c", "node.yml", "--port", String(port), "--servers", "embedded:other.db", "--data", "own.db"];
  for (const expected of ["$-1\r\n", "$5\r\nthere\r\n"]) {
    await using node = await Program.start(args, here.folder);
    assertStringIncludes(node.banner, `redis-cli -p ${port}\n`);
    using client = await RespClient.connect(port);
    assertEquals(new TextDecoder().decode((await client.call("GET", "k")).raw), expected);
    await client.call("SET", "k", "there");
  }
  assertEquals([...Deno.readDirSync(here.folder)].filter(({ name }) => name.startsWith("other.db")), []);
});

Deno.test("a misspelled variable refuses the start, and its value isn't shown", async () => {
  await using space = await createWorkspace();
  const env = { ...Deno.env.toObject(), DYNOMITE_CONF_REQUIRE_PASS: "hunter2" };
  const { code, stderr } = await runProgram(["-c", "node.yml"], space.folder, { env });
  assertEquals([code, stderr.includes("hunter2")], [1, false]);
  assertStringIncludes(stderr, "DYNOMITE_CONF_REQUIRE_PASS: unknown variable; did you mean DYNOMITE_CONF_REQUIREPASS?");
});

Deno.test("flags add to the file of DYNOMITE_CONF_FILE, and -c replaces it", async () => {
  await using space = await createWorkspace();
  const ports = `  listen: 0.0.0.0:${space.port}\n  stats_listen: 0.0.0.0:${freePort()}\n`;
  await space.write("image.yml", `dyn_o_mite:\n${ports}  servers: [embedded:node.db]\n`);
  const env = { ...Deno.env.toObject(), DYNOMITE_CONF_FILE: "image.yml" };
  const check = async (line: string, more = {}) =>
    (await runProgram(["-t", ...line.split(" ")], space.folder, { env: { ...env, ...more } })).stderr;
  assertMatch(await check("--password x --token y"), /^dynomite: configuration file 'image.yml' syntax is valid\n$/);
  assertMatch(await check("-c node.yml"), /'node.yml' syntax is valid/);
  // With --host, unprotected ports of that file fall back to loopback. Those that the operator chose are refused.
  assertMatch(await check("--host a.example"), /^dynomite: configuration file 'image.yml' syntax is valid\n$/);
  const refused = /listen: 0.0.0.0:\d+ is open to other machines/;
  assertMatch(await check("--host a.example -c image.yml"), refused);
  assertMatch(await check("--host a.example --set listen=0.0.0.0:1"), refused);
  assertMatch(await check("--token y", { DYNOMITE_CONF_HOST: "a.example" }), refused);
});

Deno.test("an invalid flag value or secret file isn't blamed on the configuration file", async () => {
  await using space = await createWorkspace();
  await space.write("empty.txt", "");
  for (const flag of ["--password-file=empty.txt", "--password-file=missing.txt", "--set=timeout=soon"]) {
    const { code, stderr } = await runProgram([flag], space.folder);
    assertEquals([code, stderr.split("\n").at(-2)], [1, "dynomite: the options are invalid"], stderr);
  }
});
