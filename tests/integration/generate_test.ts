/** --generate-tokens and --generate-cluster as a process: output, exit codes and files. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { parseConf } from "../../conf/options/parse.ts";
import { runProgram } from "../support/program.ts";

async function inFolder(test: (folder: string) => Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_generate_" });
  try {
    await test(folder);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

function filesIn(folder: string): string[] {
  return [...Deno.readDirSync(folder)].map(({ name }) => name).sort();
}

Deno.test("--generate-tokens prints evenly spaced tokens, and exits with 1 for an invalid number", () =>
  inFolder(async (folder) => {
    const three = await runProgram(["--generate-tokens", "3"], folder);
    assertEquals([three.code, three.stdout, three.stderr], [0, "0\n1431655765\n2863311530\n", ""]);
    for (const bad of ["0", "-1", "three", "1.5", "70000"]) {
      const { code, stdout, stderr } = await runProgram(["--generate-tokens", bad], folder);
      assertEquals([code, stdout], [1, ""]);
      assertMatch(stderr, /^dynomite: option --generate-tokens: expected an integer from 1 to 65536, got /);
    }
  }));

Deno.test("--generate-cluster writes valid files and never overwrites one", () =>
  inFolder(async (folder) => {
    await Deno.writeTextFile(`${folder}/hosts.txt`, "# east\n10.0.0.1\n10.0.0.2 # second\n\n10.0.0.3\n10.0.0.4\n");
    const args = ["--generate-cluster", "dc1:2x2", "--output-dir", "made/here", "--hosts", "@hosts.txt"];
    const { code, stdout, stderr } = await runProgram(args, folder);
    assertEquals(code, 0);
    assertMatch(stderr, /^not fault-tolerant: dc1 has two racks.* dc_one.*\nlocal only: .*\nnot protected: .*\n$/);
    const names = filesIn(`${folder}/made/here`);
    assertEquals(names, [1, 2].flatMap((rack) => [1, 2].map((node) => `dc1-rack${rack}-node${node}.yml`)));
    assertEquals(
      stdout,
      names.map((name, i) => `made/here/${name}  on 10.0.0.${i + 1}, clients on 10.0.0.${i + 1}:8102\n`).join(""),
    );
    for (const name of names) {
      const tested = await runProgram(["-t", "-c", name], `${folder}/made/here`);
      assertEquals(tested.code, 0);
      assertEquals(tested.stderr, `${stderr}dynomite: configuration file '${name}' syntax is valid\n`);
    }
    const paths = names.map((name) => `${folder}/made/here/${name}`);
    const secrets = new Set(paths.map((path) => parseConf(Deno.readTextFileSync(path), path).conf.secret));
    assertEquals([...secrets].map((secret) => secret?.length), [40]);
    for (const path of paths) assertEquals(Deno.statSync(path).mode! & 0o777, 0o600);

    await Deno.remove(`${folder}/made/here/${names[0]}`);
    const again = await runProgram(args, folder);
    assertEquals(again.code, 1);
    assertMatch(again.stderr, /^dynomite: made\/here\/dc1-rack1-node2\.yml: already exists; expected a folder/);
    assertEquals(filesIn(`${folder}/made/here`), names.slice(1));
  }));

Deno.test("--generate-cluster writes nothing if the hosts or the folder are invalid", () =>
  inFolder(async (folder) => {
    await Deno.writeTextFile(`${folder}/file`, "");
    const refused = async (...args: string[]) => {
      const { code, stdout, stderr } = await runProgram(["--generate-cluster", "dc1:2x1", ...args], folder);
      assertEquals([code, stdout], [1, ""]);
      assertEquals(filesIn(folder), ["file"]);
      return stderr;
    };
    assertMatch(
      await refused("--output-dir", "out", "--hosts", "a,b,c"),
      /^dynomite: --hosts: .*, got "a,b,c" \(3 hosts for 2 nodes\)/,
    );
    assertMatch(await refused("--output-dir", "out", "--hosts", "@none"), /^dynomite: --hosts: file none: /);
    assertMatch(await refused("--output-dir", "file"), /^dynomite: file: /);
  }));

Deno.test("--generate-cluster --redis-cluster places keys by their slots; without it the hash stays murmur", () =>
  inFolder(async (folder) => {
    const confOf = async (name: string, ...flags: string[]) => {
      assertEquals((await runProgram(["--generate-cluster=dc1:1x2", "--output-dir", name, ...flags], folder)).code, 0);
      const { conf } = parseConf(await Deno.readTextFile(`${folder}/${name}/dc1-rack1-node2.yml`), name);
      return [conf.redisCluster, conf.hash];
    };
    assertEquals(await confOf("slots", "--redis-cluster"), [true, "redis_slots"]);
    assertEquals(await confOf("plain"), [false, "murmur"]);
  }));

Deno.test("--generate-cluster makes files with a password readable only by their owner", () =>
  inFolder(async (folder) => {
    const args = ["--generate-cluster=dc1:1x1", "--output-dir=.", "--set", "requirepass=secret"];
    assertEquals((await runProgram(args, folder)).code, 0);
    assert(((await Deno.stat(`${folder}/dc1-rack1-node1.yml`)).mode! & 0o077) === 0);
  }));

Deno.test("--generate-cluster --tls writes a certificate for each node, and private keys that only their owner can read", () =>
  inFolder(async (folder) => {
    const args = ["--generate-cluster", "dc1:2x1", "--tls", "--output-dir", "."];
    const generated = await runProgram(args, folder);
    assertEquals(generated.code, 0);
    assertMatch(generated.stderr, /^not fault-tolerant: .*\n$/);
    const nodes = ["dc1-rack1-node1", "dc1-rack2-node1"];
    const files = ["ca.crt", "ca.key", ...nodes.flatMap((name) => [`${name}.crt`, `${name}.key`, `${name}.yml`])];
    assertEquals(filesIn(folder), files);
    for (const name of files.filter((name) => name.endsWith(".key"))) {
      assertEquals(Deno.statSync(`${folder}/${name}`).mode! & 0o777, 0o600);
    }
    const tested = await runProgram(["-t", "-c", `${nodes[0]}.yml`], folder);
    assertEquals(tested.code, 0, tested.stderr);
  }));
