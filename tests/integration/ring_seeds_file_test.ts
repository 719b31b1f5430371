import { Buffer } from "node:buffer";
import { assertEquals, assertRejects } from "@std/assert";
import { dirname } from "node:path";
import { changeSeedsFile } from "../../conf/cli/ring/seeds_file.ts";
import { denoFileSystem } from "../../core/system/deno_file_system.ts";

const [kept, removed, added] = [1, 2, 3].map((node) => `10.0.0.${node}:8101:rack1:dc1:${node}`);

async function withFile(content: Uint8Array, test: (path: string) => Promise<void>): Promise<void> {
  const path = await Deno.makeTempFile();
  try {
    await Deno.writeFile(path, content);
    await test(path);
  } finally {
    await Deno.remove(path);
  }
}

Deno.test("changeSeedsFile() reads UTF-16, as nodes do, and writes UTF-8", () =>
  withFile(Buffer.from(`\ufeff${kept}\r\n${removed}\r\n`, "utf16le"), async (path) => {
    await changeSeedsFile(path, [removed!], [added!]);
    assertEquals(await Deno.readTextFile(path), `${kept}\r\n${added}\n`);
  }));

Deno.test("changeSeedsFile() leaves a file in another encoding as it is", async () => {
  const content = new Uint8Array(Buffer.from(`${kept} # Zürich\n`, "latin1"));
  await withFile(content, async (path) => {
    await assertRejects(() => changeSeedsFile(path, [], [added!]), Error, "expected text in UTF-8");
    assertEquals(await Deno.readFile(path), content);
  });
});

Deno.test("changeSeedsFile() flushes the new file before the rename, and the folder after it", () =>
  withFile(Buffer.from(`${kept}\n`), async (path) => {
    const real = await Deno.realPath(path);
    await Deno.chmod(real, 0o444);
    const flushes: string[] = [];
    const record = (what: string) => void flushes.push(`${what}: ${Deno.readTextFileSync(real)}`);
    const { open, flushFolder } = denoFileSystem;
    denoFileSystem.open = (name, mode) => Object.assign(open(name, mode), { flush: () => record(name) });
    denoFileSystem.flushFolder = record;
    try {
      await changeSeedsFile(path, [], [added!]);
    } finally {
      Object.assign(denoFileSystem, { open, flushFolder });
    }
    assertEquals(flushes, [`${real}.next: ${kept}\n`, `${dirname(real)}: ${kept}\n${added}\n`]);
    assertEquals((await Deno.stat(real)).mode! & 0o777, 0o444);
  }));
