/** The npm package, built and installed into empty folders. It needs the npm registry. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { createHash } from "node:crypto";
import { dirname } from "node:path";
import denoJson from "../../deno.json" with { type: "json" };
import packageJson from "../../package.json" with { type: "json" };
import { PINNED_DENO } from "../../core/system/pinned_deno.ts";
import { bomName } from "../../conf/tools/build/bom.ts";
import { inTemporaryFolder } from "../../conf/tools/build/checkout.ts";
import { freePort, Program } from "../support/program.ts";
import { isInstalled, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";

const root = new URL("../../", import.meta.url);
const { name, version } = packageJson;
const deno = Deno.execPath();

async function run(cwd: string, program: string, ...args: string[]): Promise<string> {
  const { success, stdout, stderr } = await new Deno.Command(program, { args, cwd, stdin: "null" }).output();
  assert(success, `${program} ${args.join(" ")}: ${new TextDecoder().decode(stderr)}`);
  return new TextDecoder().decode(stdout);
}

/** Starts a node, uses its engine, its interpreter and its dashboard, and stops it with a signal. */
async function checkWorkers(cwd: string, program: readonly string[], workers: number): Promise<void> {
  const [port, statsPort] = [freePort(), freePort()];
  const options = `listen: 127.0.0.1:${port}, stats_listen: 127.0.0.1:${statsPort}, servers: [embedded]`;
  await Deno.writeTextFile(`${cwd}/node.yml`, `dyn_o_mite: { ${options}, workers: ${workers} }\n`);
  await using node = await Program.start(["-c", "node.yml"], cwd, [], { program });
  using client = await RespClient.connect(port);
  assertEquals((await client.call("SET", "city", "Lisbon")).text, "OK");
  assertEquals((await client.call("EVAL", "return redis.call('GET', KEYS[1])", 1, "city")).text, "Lisbon");
  assertStringIncludes(await (await fetch(`http://127.0.0.1:${statsPort}/ui`)).text(), "<title>Dynomite</title>");
  node.kill("SIGTERM");
  assertEquals((await node.ended()).code, 0);
}

/** Workers are child processes, which have to start without the checkout's deno.json. */
async function checkNode(cwd: string, program: readonly string[]): Promise<void> {
  await checkWorkers(cwd, program, 1);
  if (Deno.build.os === "linux") await checkWorkers(cwd, program, 2);
}

/** A registry that has only this package. */
function serve(tarball: Uint8Array<ArrayBuffer>): Deno.HttpServer<Deno.NetAddr> {
  const integrity = `sha512-${createHash("sha512").update(tarball).digest("base64")}`;
  return Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, ({ url }) => {
    if (url.endsWith(".tgz")) return new Response(tarball);
    const versions = { [version]: { ...packageJson, dist: { tarball: new URL("/package.tgz", url), integrity } } };
    return Response.json({ name, "dist-tags": { latest: version }, versions });
  });
}

const LIBRARY = `
import { type Conf, defaultConf, startNode } from "${name}";

const anyPort = { kind: "tcp", host: "127.0.0.1", port: 0 } as const;
const conf: Conf = { ...defaultConf(), listen: anyPort, dynListen: anyPort, statsListen: anyPort };
await using node = await startNode(conf);
// @ts-expect-error: the declarations are there.
console.log(node.addresses.lisen ?? node.addresses.listen);
`;

const FAILOVER = `
import { equal, rejects } from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { startCluster, startNode } from "${name}";

async function call({ host, port }, line) {
  const socket = connect(port, host, () => socket.write(line + "\\r\\n"));
  const [reply] = await once(socket, "data");
  socket.destroy();
  return String(reply).trim();
}
await rejects(startNode({ options: { timeout: "soon" } }), /timeout: expected an integer/);
const cluster = await startCluster({ options: { standalone_port: true } });
equal(await call(cluster.nodes[2], "SELECT 15"), "+OK");
equal(await call(cluster.nodes[0], "INCR n"), ":1");
await cluster.nodes[0].kill();
equal(await call(cluster.nodes[1], "INCR n"), ":2");
await cluster.nodes[0].restart();
await cluster.ready();
equal(await call(cluster.nodes[0], "INCR n"), ":3");
await cluster.stop();
await rejects(call(cluster.nodes[2], "PING"));
`;

Deno.test("package.json has the name, version and licence of deno.json", () => {
  assertEquals([name, version, packageJson.license], [denoJson.name, denoJson.version, denoJson.license]);
});

testWith(["npm"], "npx chooses the pinned Deno in a checkout, even after a newer release", async () => {
  const published = JSON.parse(await run(root.pathname, "npm", "view", "deno", "time", "--json"));
  const time = { ...published, "2.99.0": new Date().toISOString() };
  const fetched = new Set<string>();
  await using registry = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, ({ url }) => {
    if (url.endsWith(".tgz")) fetched.add(new URL(url).pathname);
    if (!url.endsWith("/deno")) return new Response("", { status: 404 });
    const versions = Object.keys(time).filter((key) => /^\d/.test(key)).map((version) => {
      const dist = { tarball: new URL(`/${version}.tgz`, url) };
      return [version, { name: "deno", version, bin: { deno: "bin.cjs" }, dist }];
    });
    return Response.json({
      name: "deno",
      "dist-tags": { latest: "2.99.0" },
      time,
      versions: Object.fromEntries(versions),
    });
  });
  await inTemporaryFolder(async (cwd) => {
    for (const file of [".npmrc", "package.json"]) await Deno.copyFile(new URL(file, root), `${cwd}/${file}`);
    const own = {
      HOME: `${cwd}/home`,
      npm_config_prefix: cwd,
      npm_config_registry: `http://127.0.0.1:${registry.addr.port}`,
    };
    const env = { ...own, PATH: Deno.env.get("PATH")! };
    await new Deno.Command("npx", { args: ["-y", "deno", "--version"], cwd, clearEnv: true, env }).output();
  });
  assertEquals([...fetched], [`/${PINNED_DENO}.tgz`]);
});

testWith(["git", "npm", "tar"], "the package starts a node, however it is installed", async (test) => {
  await using stack = new AsyncDisposableStack();
  const top = await Deno.makeTempDir({ prefix: "dynomite_package_" });
  stack.defer(() => Deno.remove(top, { recursive: true }));
  const folder = async (name: string, file = "package.json") => {
    await Deno.mkdir(`${top}/${name}`);
    await Deno.writeTextFile(`${top}/${name}/${file}`, "{}");
    return `${top}/${name}`;
  };
  const install = (cwd: string, source: string) => run(cwd, "npm", "install", "--no-audit", "--no-fund", source);

  // The files as they are now, also where the sources came without their history.
  await run(top, "git", "init", "--quiet", "source");
  const git = (...args: string[]) => run(`${top}/source`, "git", `--work-tree=${root.pathname}`, ...args);
  await git("add", "--", ":/", ":(top,exclude)tests");
  await git("-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--quiet", "--message=test");

  const fromGit = await folder("git");
  await install(fromGit, `git+file://${top}/source`);
  await test.step("npm install, from a git URL", () => checkNode(fromGit, [`${fromGit}/node_modules/.bin/dynomite`]));

  await test.step("the bill of materials lists every library of the program", async () => {
    const bom = await Deno.readTextFile(`${fromGit}/node_modules/${name}/dist/package/${bomName(version)}`);
    const listed = JSON.parse(bom).components.map((each: Record<string, string>) => `npm:${each.name}@${each.version}`);
    const libraries = Object.values(denoJson.imports).flatMap((target) => /^npm:.[^@]*@[^/]*/.exec(target) ?? []);
    assertEquals(libraries.filter((library) => !listed.includes(library)), []);
  });

  await Deno.writeTextFile(`${fromGit}/failover.mjs`, FAILOVER);
  for (const runtime of ["node", "bun"]) {
    const fn = async () => void await run(fromGit, runtime, "failover.mjs");
    await test.step({ name: `${runtime} starts a cluster, and kills a node`, ignore: !isInstalled(runtime), fn });
  }

  await run(top, "git", "clone", "--quiet", "source", "clone");
  // This hides an installed Deno.
  const hidden = await folder("bin");
  await Deno.writeTextFile(`${hidden}/deno`, "#!/bin/sh\nexit 127\n", { mode: 0o755 });
  const path = `PATH=${hidden}:${Deno.env.get("PATH")}`;
  const packed = await run(`${top}/clone`, "env", path, "npm", "pack", "--pack-destination", top);
  const tarball = `${top}/${packed.trim().split("\n").at(-1)}`;
  await test.step("npm install and npx, from a tarball", async () => {
    const cwd = await folder("tarball");
    await install(cwd, tarball);
    await checkNode(cwd, [`${cwd}/node_modules/.bin/dynomite`]);
    const commit = (await git("rev-parse", "HEAD")).slice(0, 12);
    assertStringIncludes(await run(cwd, "npx", "dynomite", "--version"), `dynomite-${version} (commit ${commit}`);
  });

  await using registry = serve(await Deno.readFile(tarball));
  const cwd = await folder("deno", "deno.json");
  await Deno.writeTextFile(`${cwd}/.npmrc`, `${name.split("/")[0]}:registry=http://127.0.0.1:${registry.addr.port}/\n`);
  // A global installation reads the .npmrc in the home folder only.
  const env = [`HOME=${cwd}`, `DENO_DIR=${top}/cache`, `PATH=${dirname(deno)}:/usr/bin:/bin`];
  await test.step("deno run", () => checkNode(cwd, ["env", ...env, deno, "run", "-A", `npm:${name}`]));
  await test.step("deno add: a program with types", async () => {
    await Deno.writeTextFile(`${cwd}/program.ts`, LIBRARY);
    await run(cwd, "env", ...env, deno, "add", `npm:${name}`);
    assertStringIncludes(await run(cwd, "env", ...env, deno, "run", "--check", "-A", "program.ts"), "127.0.0.1:");
  });
  await test.step("deno install -g", async () => {
    await run(cwd, "env", ...env, deno, "install", "-g", "-A", "--root", `${top}/global`, `npm:${name}`);
    await checkNode(cwd, ["env", ...env, `${top}/global/bin/dynomite`]);
  });
});
