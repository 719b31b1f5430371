/** Options from flags, variables, secret files and the node file. */
import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { X509Certificate } from "node:crypto";
import { parseFlags } from "../../conf/cli/flags.ts";
import { loadProgramConf } from "../../conf/options/load.ts";
import { findWeaknesses } from "../../conf/options/open_ports.ts";
import { formatAddress } from "../../core/system/transport.ts";
import { CertificateFolder } from "../support/certificates.ts";
import { cgroupProblem, MemoryCgroup } from "../support/memory_cgroup.ts";
import { freePort, Program, runProgram } from "../support/program.ts";
import { RespClient } from "../support/resp_client.ts";

const load = async (line: string) => (await loadProgramConf(parseFlags(line.split(" ")).options)).conf;

Deno.test("flags take precedence over variables, remembered flags, the file and inherited options", async () => {
  await using folder = new CertificateFolder();
  const { path } = folder;
  Deno.writeTextFileSync(`${path}/a.yml`, `p: { timeout: 2, backlog: 2, requirepass_file: ${path}/password }`);
  Deno.writeTextFileSync(`${path}/password`, "\ufeffpass word\r\n");
  const flags = { host: "A.example", conf_file: `${path}/a.yml`, timeout: "3" };
  const stored = { format: 1, flags, inherited: { backlog: "1", copies: "5" }, addresses: [], members: [] };
  Deno.writeTextFileSync(`${path}/a.db.cluster`, JSON.stringify(stored));
  const data = `--data ${path}/a.db`;
  const { host, copies, backlog, timeoutMs, requirepass } = await load(data);
  assertEquals([host?.host, copies, backlog, timeoutMs, requirepass], ["a.example", 5, 2, 3, "pass word"]);
  assertEquals((await load(`${data} --set timeout=`)).timeoutMs, 2);
  assertEquals((await load(`${data} --password other`)).requirepass, "other");
  try {
    Deno.env.set("DYNOMITE_CONF_TIMEOUT", "4");
    assertEquals([(await load(data)).timeoutMs, (await load(`${data} --set timeout=5`)).timeoutMs], [4, 5]);
    Deno.env.set("DYNOMITE_CONF_TIMEOUT", "soon");
    await assertRejects(() => load(data), Error, "DYNOMITE_CONF_TIMEOUT: timeout: expected an integer");
  } finally {
    Deno.env.delete("DYNOMITE_CONF_TIMEOUT");
  }
  Deno.writeTextFileSync(`${path}/a.db.cluster`, "{");
  await assertRejects(() => load(data), Error, "a.db.cluster: damaged");
});

Deno.test("with --host, a port is open to other machines only if it is protected, or with --insecure", async () => {
  const ports = {
    "a": "127.0.0.1:8102 0.0.0.0:8101 127.0.0.1:22222",
    "a:9000 --password p --port 9001": "0.0.0.0:9001 0.0.0.0:9000 127.0.0.1:22222",
    "fd00::1 --token t": "127.0.0.1:8102 [::]:8101 [::]:22222",
    "a --insecure": "0.0.0.0:8102 0.0.0.0:8101 0.0.0.0:22222",
    "127.0.0.2 --insecure": "127.0.0.2:8102 127.0.0.2:8101 127.0.0.2:22222",
  };
  for (const [flags, expected] of Object.entries(ports)) {
    const { listen, dynListen, statsListen } = await load(`--host ${flags}`);
    assertEquals([listen!, dynListen!, statsListen].map(formatAddress).join(" "), expected);
  }
  assertEquals(findWeaknesses(await load("--host a")), []);
  assertEquals(findWeaknesses(await load("--host a --servers embedded")), [
    "not durable: the data is only in memory (--data)",
  ]);
});

Deno.test("flags that don't fit each other are refused with the reason", async () => {
  const problems = {
    "--host a --set listen=0.0.0.0:1": "expected --password, or --insecure",
    "--host a -a 0.0.0.0": "expected --token, or --insecure",
    "--host 0.0.0.0": "no other node can connect to it",
    "--join a": "join: requires host",
    "--host b --join a": "join: requires secret",
    "--host b --secret short": "secret: expected 16 or more characters",
    "--host b --secret-file /no/such/file": "secret_file: /no/such/file: ",
    "--host a --servers 127.0.0.1:6379": "requires --data",
    "--host a --set tokens=5": "the cluster chooses the tokens",
    "--host a --servers embedded --set workers=2": "workers: requires --data FILE with host",
    "--set timout=5": "the command line: timout: unknown option; did you mean timeout?",
  };
  for (const [line, text] of Object.entries(problems)) await assertRejects(() => load(line), Error, text);
});

Deno.test("a node with --host takes its memory limit from its cgroup", { ignore: !!cgroupProblem }, async () => {
  await using folder = new CertificateFolder();
  await using cgroup = await MemoryCgroup.make(2 ** 30);
  const port = freePort();
  Deno.writeTextFileSync(`${folder.path}/users.acl`, "");
  const line =
    `--host 127.0.0.1:${freePort()} --port ${port} -s ${freePort()} --set redis_cluster=false --set aclfile=users.acl`;
  await using node = await Program.start(line.split(" "), folder.path, cgroup.prefix);
  using client = await RespClient.connect(port);
  assertEquals((await client.call("CONFIG", "GET", "maxmemory")).items![1]!.text, String(424 * 2 ** 20));
  node.kill("SIGTERM");
  assertStringIncludes((await node.ended()).stderr, "aclfile users.acl has no user");
});

Deno.test("dynomite certificate signs one for a further node, and overwrites nothing", async () => {
  await using folder = new CertificateFolder();
  const run = (line: string) => runProgram(line.split(" "), folder.path);
  const read = (name: string) => new X509Certificate(Deno.readTextFileSync(`${folder.path}/${name}.crt`));
  assertStringIncludes((await run("certificate d.example")).stderr, "ca.crt: ");
  await run("--generate-cluster dc1:1x1 --tls --output-dir .");
  assertEquals((await run("certificate d.example")).code, 0);
  assertEquals([read("d.example").verify(read("ca").publicKey), read("d.example").checkHost("d.example")], [
    true,
    "d.example",
  ]);
  assertEquals(Deno.statSync(`${folder.path}/d.example.key`).mode! & 0o777, 0o600);
  assertStringIncludes((await run("certificate d.example")).stderr, "already exists");
});

Deno.test("listen: none closes the plain port of a node with TLS", async () => {
  const line = "--host a --password p --set listen=none";
  const tls = "--set listen_tls=0.0.0.0:8102 --set tls_cert_file=a.crt --set tls_key_file=a.key";
  assertEquals((await load(`${line} ${tls}`)).listen, undefined);
  await assertRejects(() => load(line), Error, "a node needs it or listen_tls");
});

Deno.test("a secret file with trailing spaces gets a warning", async () => {
  await using folder = new CertificateFolder();
  const path = `${folder.path}/value`;
  Deno.writeTextFileSync(path, "hunter2 \r\n");
  const line = `--host a --password-file ${path} --token-file ${path}`;
  const { requirepass, adminToken } = await load(line);
  assertEquals([requirepass, adminToken], ["hunter2 ", "hunter2"]);
  const { stderr } = await runProgram(["-t", ...line.split(" ")], folder.path);
  assertStringIncludes(stderr, `${path}: requirepass has trailing spaces, which are part of the password`);
  assertStringIncludes(stderr, `${path}: admin_token has trailing spaces, which are ignored`);
});
