/** Backups in a real S3 server, and on standard output. */
import { randomBytes } from "node:crypto";
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { locateS3 } from "../../core/backup/stores/s3_location.ts";
import { S3Store } from "../../core/backup/stores/s3_store.ts";
import { encode, equalBytes } from "../../core/lib/bytes.ts";
import { ownCommand, runProgram } from "../support/program.ts";
import { testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { S3_KEYS, Seaweed } from "../support/seaweed.ts";
import { startEmbeddedNode } from "../support/test_node.ts";
import { assertData, dataOf, fill, Folder, samples, statsOf, untilStored } from "../support/transfers.ts";

const failure = (status: number, code: string) => new Response(`\n <Error><Code>${code}</Code></Error>`, { status });

function storeAt(endpoint: string, prefix: string, secretAccessKey = S3_KEYS.AWS_SECRET_ACCESS_KEY): S3Store {
  return new S3Store(locateS3(`s3://bucket/${prefix}`, endpoint, () => undefined), {
    credentials: () => Promise.resolve({ accessKeyId: S3_KEYS.AWS_ACCESS_KEY_ID, secretAccessKey }),
    retryMs: 30_000,
    notice() {},
  });
}

testWith(["weed"], "backups in S3", async (test) => {
  await using s3 = new Seaweed();
  await s3.start();
  const forwardAll = s3.intercept;
  const large = randomBytes(17 * 2 ** 20);
  const isLarge = (bytes: Uint8Array | undefined) => equalBytes(large, 0, large.length, bytes!);

  await test.step("any prefix is signed correctly, and a listing has all its pages", async () => {
    const prefix = "a b+c&d/é'%20";
    const store = storeAt(s3.url, prefix);
    for (const name of "abcde") await store.put(name, encode(name));
    await store.put("large", large);
    await storeAt(s3.url, `${prefix}/below`).put("f", encode("f"));
    for (const name of "ee") await store.remove(name);
    assertEquals([await store.get("a"), await store.get("e"), isLarge(await store.get("large"))], [
      encode("a"),
      undefined,
      true,
    ]);
    s3.intercept = (_, url, forward) => (url.search += "&max-keys=2", forward());
    for (const url of [s3.url, s3.proxyUrl]) assertEquals(await storeAt(url, prefix).list(), [..."abcd", "large"]);
    const wrong = storeAt(s3.url, "x", "wrong");
    await assertRejects(() => wrong.list(), Error, "SignatureDoesNotMatch");
  });

  await test.step("a multipart upload survives errors, one with status 200, and a lost response", async () => {
    const ofParts = [failure(503, "SlowDown"), failure(400, "RequestTimeout")];
    const ofCompletion = [failure(200, "InternalError"), failure(502, "Lost"), failure(404, "NoSuchUpload")];
    s3.intercept = async (method, url, forward) => {
      const fault = url.searchParams.has("uploadId") ? (method === "PUT" ? ofParts : ofCompletion).shift() : undefined;
      if (fault?.status === 502) await (await forward()).bytes();
      return fault ?? forward();
    };
    await storeAt(s3.proxyUrl, "parts").put("large", large);
    assertEquals([ofParts, ofCompletion], [[], []]);
    assert(isLarge(await storeAt(s3.url, "parts").get("large")));
  });

  await test.step("a failed multipart upload is aborted", async () => {
    const methods: string[] = [];
    s3.intercept = (
      method,
      _,
      forward,
    ) => (methods.push(method), method === "PUT" ? failure(403, "AccessDenied") : forward());
    await assertRejects(() => storeAt(s3.proxyUrl, "parts").put("other", large), Error, "AccessDenied");
    assertEquals(methods, ["POST", "PUT", "DELETE"]);
  });

  await using folder = new Folder();
  await using node = await startEmbeddedNode();
  using client = await RespClient.connect(node.port);
  for (const [name, value] of Object.entries({ ...S3_KEYS, AWS_SESSION_TOKEN: "" })) Deno.env.set(name, value);
  const flags = [...statsOf(node), `--endpoint=${s3.url}`];
  await fill(client, samples);

  await test.step("a single backup is kept when a much smaller one follows, and is restored", async () => {
    const data = await dataOf(client);
    await folder.output("backup", "s3://bucket/single/a.rdb", ...flags);
    await client.call("FLUSHALL");
    const { stderr } = await folder.run("backup", "s3://bucket/single/a.rdb", ...flags);
    await folder.output("restore", `s3://bucket/single/${/kept as (\S+)/.exec(stderr)![1]}`, ...flags);
    await assertData(client, data);
    assertEquals(folder.names, []);
  });

  await test.step("a continuous backup outlasts an outage", async () => {
    s3.intercept = forwardAll;
    await using follower = folder.start(
      "backup",
      "--follow",
      "s3://bucket/prod",
      ...statsOf(node),
      `--endpoint=${s3.proxyUrl}`,
    );
    await follower.prints("is restorable");
    s3.intercept = () => failure(503, "ServiceUnavailable");
    await client.call("INCR", "number");
    const data = await dataOf(client);
    await client.call("FLUSHALL");
    await follower.prints("ServiceUnavailable");
    s3.intercept = forwardAll;
    await untilStored(follower, node);
    await folder.output("restore", "s3://bucket/prod", "--before-flush=latest", ...flags);
    await assertData(client, data);
  });
});

Deno.test("backup - writes only the RDB file to standard output", async () => {
  await using folder = new Folder();
  await using source = await startEmbeddedNode();
  await using target = await startEmbeddedNode();
  using client = await RespClient.connect(source.port);
  using copy = await RespClient.connect(target.port);
  await fill(client, samples);
  const line = `"$@" backup - ${statsOf(source).join(" ")} | "$@" restore - ${statsOf(target).join(" ")}`;
  const { code, stderr } = await runProgram([], folder.path, { program: ["sh", "-c", line, "sh", ...ownCommand] });
  assertMatch(stderr, /saved \d+ keys to standard output/);
  assertEquals([code, folder.names], [0, []], stderr);
  await assertData(copy, await dataOf(client));
});
