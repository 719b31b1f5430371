/** What real object stores and their credential services do. Every endpoint is a server of this test. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { Unavailable } from "../../core/backup/errors.ts";
import { findCredentials } from "../../core/backup/stores/credential_sources.ts";
import { exchange, exchangeDirectly } from "../../core/backup/stores/http.ts";
import type { S3Options } from "../../core/backup/stores/s3_client.ts";
import { locateS3 } from "../../core/backup/stores/s3_location.ts";
import { S3Store } from "../../core/backup/stores/s3_store.ts";
import { encode } from "../../core/lib/bytes.ts";
import { createKey, pemOf, writeCertificate } from "../../core/system/certificate.ts";
import { sleep } from "../../core/system/clock.ts";
import { TestAuthority } from "../support/certificates.ts";
import { MemoryBucket } from "../support/memory_bucket.ts";
import { runProgram } from "../support/program.ts";
import { startEmbeddedNode } from "../support/test_node.ts";
import { Folder, statsOf } from "../support/transfers.ts";

function storeAt({ url }: MemoryBucket, options: Partial<S3Options> = {}): S3Store {
  const credentials = () => Promise.resolve({ accessKeyId: "id", secretAccessKey: "secret" });
  return new S3Store(locateS3("s3://b", url, () => undefined), {
    retryMs: 30_000,
    notice() {},
    credentials,
    ...options,
  });
}
const keyOf = ({ headers }: { headers: Headers }) => /Credential=(\w+)/.exec(headers.get("authorization")!)![1];

Deno.test("S3Store retries the statuses of gateways, and doesn't sign Accept-Encoding", async () => {
  await using bucket = new MemoryBucket();
  const store = storeAt(bucket);
  for (const status of [307, 499, 507, 520, 524]) {
    const faults = [new Response(null, { status })];
    bucket.intercept = () => faults.pop();
    await store.put("a", encode(`${status}`));
    assertEquals(await store.get("a"), encode(`${status}`));
  }
  await store.head("a");
  assert(bucket.requests.every(({ headers }) => !headers.get("authorization")!.includes("accept-encoding")));
  bucket.intercept = () => new Response(null, { status: 501 });
  assert(!(await assertRejects(() => store.get("a")) instanceof Unavailable));
});

Deno.test("exchange() gives up after silence, but not while a slow upload or download progresses", async () => {
  await using server = new MemoryBucket();
  const [url, silenceMs, steps] = [new URL(server.url), 1500, 40];
  const body = new Uint8Array(steps * 2 * 2 ** 20);
  async function* drip() {
    for (let i = 0; i < steps; i++) yield await sleep(50).then(() => encode("x"));
  }
  server.intercept = async (request) => {
    let bytes = 0;
    for await (const { length } of request.body!) if (bytes >> 21 !== (bytes += length) >> 21) await sleep(50);
    assertEquals([bytes, request.headers.get("content-length")], [body.length, String(body.length)]);
    return new Response(ReadableStream.from(drip()));
  };
  assertEquals((await exchange("s", url, { method: "PUT", body, silenceMs })).body, encode("x".repeat(steps)));

  const end = Promise.withResolvers<undefined>();
  server.intercept = () => end.promise;
  for (const send of [exchange, exchangeDirectly]) {
    await assertRejects(() => send("s", url, { silenceMs: 50 }), Unavailable, "silent for");
  }
  end.resolve(undefined);
});

Deno.test("a refused certificate is explained, and isn't retried", async () => {
  const authority = await TestAuthority.create();
  const [key, hosts] = [createKey(), ["127.0.0.1"]];
  const validity = { validFrom: new Date(0), validUntil: new Date(Date.now() + 1e8) };
  const own = await writeCertificate({ name: "store", hosts, key, isAuthority: true, ...validity });
  const cases = {
    "CA:FALSE": { certificate: own, key: pemOf(key), authorities: own },
    "name its CA certificate in AWS_CA_BUNDLE": { ...await authority.issue(hosts), authorities: own },
    "subjectAltName lacks 127.0.0.1": await authority.issue(["other.example"]),
    "renew it": await authority.issue(hosts, -1),
  };
  for (const [remedy, { certificate, key, authorities }] of Object.entries(cases)) {
    await using bucket = new MemoryBucket({ cert: certificate, key });
    using client = Deno.createHttpClient({ caCerts: [authorities] });
    const error = await assertRejects(() => storeAt(bucket, { client, retryMs: 0 }).get("a"), Error, remedy);
    assert(!(error instanceof Unavailable));
  }
});

/** STS, a container's service and an instance's, each of which issues numbered keys. */
class Services extends MemoryBucket {
  issued = 0;
  /** The tokens that requests have shown. */
  readonly tokens: unknown[] = [];

  constructor(readonly folder: string, readonly lifetimeMs: number) {
    super();
  }
  /** These variables select no source, but keep every source within the test. */
  get endpoints(): Record<string, string> {
    return {
      AWS_ENDPOINT_URL_STS: `${this.url}/sts`,
      AWS_EC2_METADATA_SERVICE_ENDPOINT: this.url,
      AWS_CONFIG_FILE: `${this.folder}/config`,
      AWS_SHARED_CREDENTIALS_FILE: `${this.folder}/credentials`,
    };
  }
  get sources() {
    const token = `${this.folder}/token`;
    return {
      web: { AWS_WEB_IDENTITY_TOKEN_FILE: token, AWS_ROLE_ARN: "role" },
      container: {
        AWS_CONTAINER_CREDENTIALS_FULL_URI: `${this.url}/container`,
        AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: token,
      },
    };
  }
  find(variables: Record<string, string>, usesInstanceRole = false) {
    const all = { ...this.endpoints, ...variables };
    return findCredentials({ variable: (name) => all[name], region: "r", usesInstanceRole });
  }

  override intercept = async (request: Request, path: string) => {
    const issue = (name: string, token: unknown) => {
      this.tokens.push(token);
      const Expiration = new Date(Date.now() + this.lifetimeMs).toISOString();
      return { AccessKeyId: `${name}${++this.issued}`, SecretAccessKey: "secret", Token: "session", Expiration };
    };
    if (path === "/container") return Response.json(issue("container", request.headers.get("authorization")));
    if (path === "/latest/api/token") return new Response(request.method);
    if (path === "/latest/meta-data/iam/security-credentials/") return new Response("role\n");
    if (path === "/latest/meta-data/iam/security-credentials/role") {
      return Response.json(issue("instance", request.headers.get("x-aws-ec2-metadata-token")));
    }
    const form = await request.formData();
    if (form.get("RoleArn") !== "role") return new Response("<Code>AccessDenied</Code>", { status: 403 });
    const { Token: SessionToken, ...others } = issue("web", form.get("WebIdentityToken"));
    return new Response(Object.entries({ ...others, SessionToken }).map(([k, v]) => `<${k}>${v}</${k}>`).join(""));
  };
}

Deno.test("S3Store renews credentials that expire or are refused, with the current token", async () => {
  await using folder = new Folder();
  for (const [source, lifetimeMs] of [["web", 0], ["container", 0], ["web", 3_600_000]] as const) {
    await using services = new Services(folder.path, lifetimeMs);
    await using bucket = new MemoryBucket();
    const store = storeAt(bucket, { credentials: await services.find(services.sources[source]) });
    for (const token of ["one", "two"]) {
      await Deno.writeTextFile(`${folder.path}/token`, `${token}\n`);
      await store.put("a", encode("a"));
      bucket.intercept = (request) => keyOf(request) === "web1" ? new Response(null, { status: 400 }) : undefined;
    }
    assertEquals(bucket.requests.map(keyOf), (lifetimeMs > 0 ? [1, 1, 2] : [1, 2]).map((n) => `${source}${n}`));
    assertEquals([services.tokens, bucket.requests[0]!.headers.get("x-amz-security-token")], [
      ["one", "two"],
      "session",
    ]);
  }
});

Deno.test("findCredentials() takes the first source, and reports its failure instead of using the next", async () => {
  await using folder = new Folder();
  await using services = new Services(folder.path, 1e6);
  const { web, container } = services.sources;
  const idOf = async (variables: Record<string, string>) => (await (await services.find(variables))()).accessKeyId;
  await Deno.writeTextFile(`${folder.path}/token`, "token");
  await Deno.writeTextFile(`${folder.path}/credentials`, "[keys]\naws_access_key_id=file\naws_secret_access_key = s\n");
  await Deno.writeTextFile(
    `${folder.path}/config`,
    `[profile role]\nrole_arn = x\n[profile fails]\ncredential_process = false\n[profile text]\ncredential_process = echo secret`,
  );
  assertEquals(
    await idOf({ ...web, AWS_PROFILE: "keys", AWS_ACCESS_KEY_ID: "own", AWS_SECRET_ACCESS_KEY: "s" }),
    "own",
  );
  assertEquals([await idOf({ ...web, AWS_PROFILE: "keys" }), await idOf({ ...container, ...web })], ["file", "web1"]);
  const errors = {
    "together": { AWS_ACCESS_KEY_ID: "own" },
    "the profile none: expected": { AWS_PROFILE: "none" },
    "the profile other: expected": { AWS_DEFAULT_PROFILE: "other" },
    "role_arn, which isn't supported": { AWS_PROFILE: "role" },
    "false exited with code 1": { AWS_PROFILE: "fails" },
    "echo: expected a result with AccessKeyId": { AWS_PROFILE: "text" },
    "AccessDenied": { ...web, AWS_ROLE_ARN: "other" },
  };
  for (const [text, variables] of Object.entries(errors)) {
    await assertRejects(() => idOf({ ...container, ...variables }), Error, text);
  }
  // This only selects a source, and sends no request.
  const remote = { AWS_CONTAINER_CREDENTIALS_FULL_URI: "http://other.invalid/" };
  await assertRejects(() => services.find(remote), Error, "expected https://");
  assertEquals(services.issued, 1);
});

Deno.test("backup gets credentials with the program's permissions, and an instance's only on request", async () => {
  await using folder = new Folder();
  await using services = new Services(folder.path, 1e6);
  await using bucket = new MemoryBucket();
  await using node = await startEmbeddedNode();
  const inherited = Object.entries(Deno.env.toObject()).filter(([name]) => !/^AWS_|_proxy$/i.test(name));
  const backup = (variables: Record<string, string>, ...flags: string[]) =>
    runProgram(["backup", "s3://b/a.rdb", ...statsOf(node), `--endpoint=${bucket.url}`, ...flags], folder.path, {
      env: { ...Object.fromEntries(inherited), ...services.endpoints, ...variables },
    });
  assertMatch((await backup({})).stderr, /no credentials .* --instance-role/);
  assertEquals([services.requests, bucket.requests], [[], []]);

  const usedKey = async (variables: Record<string, string>, ...flags: string[]) => {
    const { code, stderr } = await backup(variables, ...flags);
    assertEquals(code, 0, stderr);
    return keyOf(bucket.requests.at(-1)!);
  };
  assertEquals(await usedKey({}, "--instance-role", "--sse=aws:kms", "--sse-kms-key-id=k"), "instance1");
  const sse = bucket.requests.map(({ method, headers }) =>
    [method, ...["", "-aws-kms-key-id"].flatMap((end) => headers.get(`x-amz-server-side-encryption${end}`) ?? [])]
      .join()
  );
  assertEquals([services.tokens, new Set(sse)], [["PUT"], new Set(["HEAD", "PUT,aws:kms,k"])]);

  await Deno.writeTextFile(
    `${folder.path}/my keys`,
    '{"Version": 1, "AccessKeyId": "process", "SecretAccessKey": "s"}',
  );
  await Deno.writeTextFile(`${folder.path}/config`, `[default]\ncredential_process = cat "${folder.path}/my keys"\n`);
  assertEquals(await usedKey({}), "process");
  await Deno.remove(`${folder.path}/config`);

  // The proxy answers the requests for the store, and mustn't see the one for the credentials.
  await Deno.writeTextFile(`${folder.path}/token`, "token");
  await using proxy = new MemoryBucket();
  await usedKey({ ...services.sources.container, HTTP_PROXY: proxy.url });
  assertEquals(proxy.requests.map(keyOf), ["container2", "container2", "container2"]);
});
