/** file_provider with real files, replaced as editors and Kubernetes do it. */
import { assertEquals, assertRejects } from "@std/assert";
import { SystemClock } from "../../core/system/clock.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { FileProvider } from "../../gossip/seeds/file_provider.ts";
import { SeedsPoller } from "../../gossip/seeds/seeds_poller.ts";
import { testSeedsProvider } from "../conformance/seeds_provider.ts";
import { until } from "../support/program.ts";
import { RecordingLogger } from "../support/recording_logger.ts";
import { node, parseSeed, recordsOf } from "../support/seed_records.ts";

const [one, two] = ["10.0.0.2:8101:rack2:dc1:0", "10.0.0.3:8101:rack3:dc1:0"] as const;

async function temporaryFolder(): Promise<AsyncDisposable & { readonly path: string }> {
  const path = await Deno.makeTempDir({ prefix: "dynomite_seeds_" });
  return { path, [Symbol.asyncDispose]: () => Deno.remove(path, { recursive: true }) };
}

testSeedsProvider("FileProvider", async () => {
  const folder = await temporaryFolder();
  const path = `${folder.path}/seeds.txt`;
  await Deno.writeTextFile(path, "");
  return {
    provider: new FileProvider(path, parseSeed),
    put: (text: string) => Deno.writeTextFile(path, text),
    hang: undefined,
    remove: () => Deno.remove(path),
    [Symbol.asyncDispose]: () => folder[Symbol.asyncDispose](),
  };
});

/** A poller that relies on change events: its interval is a day. */
function watched(path: string): { readonly published: string[][]; readonly logger: RecordingLogger } & AsyncDisposable {
  const self = node("10.0.0.1:8101:rack1:dc1:0");
  const logger = new RecordingLogger();
  const poller = new SeedsPoller(
    {
      provider: new FileProvider(path, parseSeed),
      local: { self, isOwn: () => false, dynSeeds: [] },
      intervalMs: 86_400_000,
      timeoutMs: 5000,
    },
    { clock: new SystemClock(), random: new SeededRandom(1), logger },
  );
  const published: string[][] = [];
  poller.start((nodes) => published.push(recordsOf(nodes)));
  return { published, logger, [Symbol.asyncDispose]: () => poller.close() };
}

Deno.test("FileProvider notices a new file, a replaced one and a removed one", async () => {
  await using folder = await temporaryFolder();
  const path = `${folder.path}/seeds.txt`;
  await using seeds = watched(path);
  await Deno.writeTextFile(path, one);
  await until("the file is read", () => seeds.published.length === 1);
  await Deno.writeTextFile(`${path}.new`, `${one}\n${two}\n`);
  await Deno.rename(`${path}.new`, path);
  await until("the replaced file is read", () => seeds.published.length === 2);
  assertEquals(seeds.published, [[one], [one, two]]);
  await Deno.remove(path);
  await until(
    "the removal is noticed",
    () => seeds.logger.lines.some((line) => line.includes("the file doesn't exist")),
  );
  assertEquals(seeds.published.length, 2);
});

Deno.test("FileProvider notices a replaced link, as in a Kubernetes ConfigMap volume", async () => {
  await using folder = await temporaryFolder();
  const { path } = folder;
  const version = async (name: string, text: string) => {
    await Deno.mkdir(`${path}/${name}`);
    await Deno.writeTextFile(`${path}/${name}/seeds.txt`, text);
    await Deno.symlink(name, `${path}/..data_tmp`);
    await Deno.rename(`${path}/..data_tmp`, `${path}/..data`);
  };
  await version("..2026_11_24_20_00_00.1", one);
  await Deno.symlink("..data/seeds.txt", `${path}/seeds.txt`);
  await using seeds = watched(`${path}/seeds.txt`);
  await version("..2026_11_24_20_05_00.2", `${one}|${two}`);
  await until("the new link is noticed", () => seeds.published.length === 1);
  await Deno.remove(`${path}/..2026_11_24_20_00_00.1`, { recursive: true });
  await version("..2026_11_24_20_10_00.3", two);
  await until("the next one is noticed", () => seeds.published.length === 2);
  assertEquals(seeds.published, [[one, two], [two]]);
});

Deno.test("FileProvider rejects a folder, a pipe, a missing file and one that is too large", async () => {
  await using folder = await temporaryFolder();
  const getSeeds = (path: string) => new FileProvider(path, parseSeed).getSeeds(new AbortController().signal);
  await assertRejects(() => getSeeds(folder.path), Error, "not a regular file");
  await assertRejects(() => getSeeds(`${folder.path}/none/seeds.txt`), Error, "the file doesn't exist");
  const pipe = `${folder.path}/pipe`;
  await new Deno.Command("mkfifo", { args: [pipe] }).output();
  await assertRejects(() => getSeeds(pipe), Error, "not a regular file");
  const large = `${folder.path}/large`;
  await Deno.writeTextFile(large, `${one}\n`.repeat(60_000));
  await assertRejects(() => getSeeds(large), Error, "the list is larger than 1048576 bytes");
});

Deno.test("FileProvider.watch() works without the folder", () => {
  const stop = new FileProvider("/nowhere/at/all/seeds.txt", parseSeed).watch(() => {});
  stop();
});
