/** Files as people save them, and paths as they mistype them. */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { Buffer } from "node:buffer";
import { readHosts } from "../../conf/cluster/write.ts";
import { aclFile } from "../../conf/options/acl_file.ts";
import { loadConf, parseConf } from "../../mod.ts";
import { freePort, runProgram } from "../support/program.ts";
import { RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode } from "../support/test_node.ts";

const utf16 = (text: string) => Buffer.from(text.replaceAll("\n", "\r\n"), "utf16le");
const encodings: Readonly<Record<string, (text: string) => Uint8Array>> = {
  "UTF-8 with a byte order mark": (text) => Buffer.from(`\ufeff${text}`),
  "UTF-16": (text) => utf16(`\ufeff${text}`),
  "UTF-16, big-endian": (text) => utf16(`\ufeff${text}`).swap16(),
};

async function inFolder(body: (folder: string) => Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_files_" });
  await body(folder).finally(() => Deno.remove(folder, { recursive: true }));
}

for (const [name, save] of Object.entries(encodings)) {
  Deno.test(`a configuration, hosts and users are read in ${name}`, () =>
    inFolder(async (folder) => {
      const write = async (name: string, text: string) => {
        await Deno.writeFile(`${folder}/${name}`, save(text));
        return `${folder}/${name}`;
      };
      const options = ["listen: 127.0.0.1:8102", "servers: embedded", "data_store: REDIS", "rack: zürich"];
      const { conf } = await loadConf(await write("nœud-é.yml", `dyn_o_mite:\n  ${options.join("\n  ")}\n`));
      assertEquals([conf.dataStore, conf.rack], ["redis", "zürich"]);
      assertEquals(await readHosts(`@${await write("hôtes", "10.0.0.1 # first\n10.0.0.2\n")}`), "10.0.0.1,10.0.0.2");
      await using node = await startEmbeddedNode({ aclFile: await write("accès", "user zoë on >clé +@all\n") });
      using client = await RespClient.connect(node.port);
      assertEquals((await client.call("AUTH", "zoë", "clé")).text, "OK");
    }));
}

Deno.test("UTF-16 without its byte order mark, and other encodings, are refused with the first invalid line", () =>
  inFolder(async (folder) => {
    const path = `${folder}/file`;
    const expected = "expected text in UTF-8, or in UTF-16 with a byte order mark, got other bytes in line";
    const text = "# first\n# zürich\n";
    const files = [
      [utf16(text), 1],
      [utf16(text).swap16(), 1],
      [utf16(`\ufeff${text}`).subarray(0, -1), 2],
      [Buffer.from(text, "latin1"), 2],
    ] as const;
    for (const [bytes, line] of files) {
      await Deno.writeFile(path, bytes);
      await assertRejects(() => loadConf(path), Error, `${expected} ${line}`);
      await assertRejects(() => readHosts(`@${path}`), Error, `${expected} ${line}`);
    }
    await Deno.writeFile(path, utf16("user a on\n"));
    await assertRejects(() => startEmbeddedNode({ aclFile: path }), Error, `${expected} 1`);
  }));

Deno.test("a file of users may have bytes that aren't UTF-8", () =>
  inFolder(async (folder) => {
    const bytes = new Uint8Array(Buffer.from("user a on ~\xff*\n", "latin1"));
    await Deno.writeFile(`${folder}/users`, bytes);
    assertEquals(aclFile(`${folder}/users`).read(), bytes);
  }));

Deno.test("names of racks that differ only in the form of an accent are reported", () => {
  const seeds = (rack: string) => `dyn_listen: '127.0.0.1:8101', tokens: 0, dyn_seeds: ['10.0.0.2:8101:${rack}:dc:5']`;
  const noticesOf = (rack: string) =>
    parseConf(
      `a: { listen: '127.0.0.1:8102', servers: embedded, rack: zürich, datacenter: dc, ${seeds(rack)} }`,
      "a.yml",
    )
      .notices;
  assertEquals(noticesOf("zürich"), []);
  assertStringIncludes(noticesOf("zürich".normalize("NFD")).join(), "is read as two different names");
});

Deno.test(
  "a path of the system is named, without advice about permissions",
  { ignore: Deno.build.os !== "linux" },
  () =>
    inFolder(async (folder) => {
      const path = "/proc/dynomite/file";
      const options = `listen: '127.0.0.1:${freePort()}', stats_listen: '127.0.0.1:${freePort()}', servers: embedded`;
      await Deno.writeTextFile(`${folder}/a.yml`, `a: { ${options} }`);
      await Deno.writeTextFile(`${folder}/b.yml`, `a: { ${options}, aclfile: ${path} }`);
      const flags = ["-o", "-p", "--data"].map((flag) => ["-c", "a.yml", flag, path]);
      for (
        const args of [["-c", path], ["-c", "b.yml"], ["--generate-cluster", "dc1:1x1", "--output-dir", path], ...flags]
      ) {
        const { code, stderr } = await runProgram(args, folder);
        assert(code === 1 && stderr.includes(path) && !stderr.includes("--allow"), `${args}: ${stderr}`);
      }
    }),
);
