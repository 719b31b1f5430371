/**
 * The places where the AWS tools find credentials. The first one that is configured is the only one, so that a failure
 * never leads to another identity. The AWS SDK's providers would need all environment variables, and add 7 MB.
 */
import { homedir } from "node:os";
import { nullish, object, safeParse, string } from "valibot";
import { decode, encode } from "../../lib/bytes.ts";
import { messageOf } from "../../system/logger.ts";
import { describeReadError } from "../../system/read_error.ts";
import { TransferError, Unavailable } from "../errors.ts";
import { unlessMissing } from "../local_files.ts";
import type { Credentials, CredentialSource } from "./credentials.ts";
import { exchange, exchangeDirectly, type HttpRequest, isTemporaryStatus } from "./http.ts";
import { domainAtAws, type Variable } from "./s3_location.ts";
import { textsOf } from "./xml.ts";

const PROCESS_MS = 60_000;
/** The services of a container and of an instance are on this machine. */
const LOCAL_SILENCE_MS = 5000;
const ECS_HOST = "169.254.170.2";
const EKS_HOSTS = ["169.254.170.23", "[fd00:ec2::23]"];
const INSTANCE_ENDPOINT = "http://169.254.169.254";

export interface CredentialOptions {
  readonly variable: Variable;
  readonly region: string;
  /** The client for HTTPS, if it has to trust more certificates. */
  readonly client?: Deno.HttpClient | undefined;
  /** Only this option permits a request to the instance's metadata service. */
  readonly usesInstanceRole?: boolean | undefined;
}

/** Sends no request. Throws if no source is configured. */
export async function findCredentials(options: CredentialOptions): Promise<CredentialSource> {
  const { variable, usesInstanceRole } = options;
  if (usesInstanceRole) return fromInstance(options);
  const source = fromVariables(variable) ?? await fromProfile(chosenProfile(variable), variable) ??
    fromWebIdentity(options) ?? await fromProfile("default", variable) ?? fromContainer(options);
  if (source !== undefined) return source;
  throw new TransferError(
    "no credentials for s3://; expected AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, a profile, " +
      "AWS_WEB_IDENTITY_TOKEN_FILE, a container's credentials, or --instance-role",
  );
}

function fromVariables(variable: Variable): CredentialSource | undefined {
  const [accessKeyId, secretAccessKey] = [variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY")];
  if (!accessKeyId && !secretAccessKey) return undefined;
  if (!accessKeyId || !secretAccessKey) {
    throw new TransferError("expected the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY together");
  }
  return () => Promise.resolve({ accessKeyId, secretAccessKey, sessionToken: variable("AWS_SESSION_TOKEN") });
}

// ---- Profiles
function chosenProfile(variable: Variable): string | undefined {
  return variable("AWS_PROFILE") ?? variable("AWS_DEFAULT_PROFILE");
}
async function fromProfile(name: string | undefined, variable: Variable): Promise<CredentialSource | undefined> {
  if (name === undefined) return undefined;
  const read = async () => {
    const profile = await readProfile(name, variable);
    // The keys of such a profile may be those of another identity.
    const unsupported = profile.keys().find((key) => /^(role_arn|sso_\w+|login_session)$/.test(key));
    if (unsupported === undefined) return profile;
    throw new TransferError(
      `the profile ${name} has ${unsupported}, which isn't supported; use another profile with ` +
        `credential_process = aws configure export-credentials --profile ${name}`,
    );
  };
  const none = `the profile ${name}: expected aws_access_key_id and aws_secret_access_key, or credential_process`;
  const first = await read();
  if (!first.has("aws_access_key_id") && !first.has("credential_process")) {
    if (chosenProfile(variable) === undefined) return undefined;
    throw new TransferError(none);
  }
  // Other tools rewrite these files.
  return async () => {
    const profile = await read();
    const [accessKeyId, secretAccessKey] = [profile.get("aws_access_key_id"), profile.get("aws_secret_access_key")];
    if (accessKeyId && secretAccessKey) {
      return { accessKeyId, secretAccessKey, sessionToken: profile.get("aws_session_token") };
    }
    if (!profile.has("credential_process")) throw new TransferError(none);
    return await runProcess(profile.get("credential_process")!);
  };
}

async function readProfile(name: string, variable: Variable): Promise<Map<string, string>> {
  const read = (given: string | undefined, file: string) => {
    if (given !== undefined) return Deno.readTextFile(given).catch(unlessMissing);
    // A service's user may have no home folder, or no access to it.
    return Promise.try(() => Deno.readTextFile(`${homedir()}/.aws/${file}`)).catch(() => undefined);
  };
  const config = await read(variable("AWS_CONFIG_FILE"), "config") ?? "";
  const credentials = await read(variable("AWS_SHARED_CREDENTIALS_FILE"), "credentials") ?? "";
  return new Map([
    ...name === "default" ? sectionOf(config, name) : [],
    ...sectionOf(config, `profile ${name}`),
    ...sectionOf(credentials, name),
  ]);
}

function* sectionOf(ini: string, wanted: string): Generator<[string, string]> {
  let section: string | undefined;
  for (const line of ini.split(/\r?\n/)) {
    section = /^\s*\[(.*?)\]/.exec(line)?.[1]?.trim().replace(/\s+/, " ") ?? section;
    const [, key, value] = /^\s*(\w+)\s*=\s*(.*?)\s*$/.exec(line) ?? [];
    if (section === wanted && value) yield [key!.toLowerCase(), value];
  }
}

/** As in the AWS command line, quotes group words, and there is no shell. */
async function runProcess(line: string): Promise<Credentials> {
  const [program = "", ...args] = (line.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? [])
    .map((word) => word.replaceAll(/"([^"]*)"|'([^']*)'/g, "$1$2"));
  const name = `credential_process ${program}`;
  let child: Deno.ChildProcess;
  try {
    child = new Deno.Command(program, { args, stdin: "null", stdout: "piped", stderr: "inherit" }).spawn();
  } catch (error) {
    throw new TransferError(`can't run ${name}: ${messageOf(error)}`);
  }
  const late = Promise.withResolvers<undefined>();
  const timer = setTimeout(() => late.resolve(undefined), PROCESS_MS);
  const output = await Promise.race([child.output(), late.promise]).finally(() => clearTimeout(timer));
  if (output === undefined) {
    // It may have ended, and left its output open in a child.
    await Promise.try(() => child.kill("SIGKILL")).catch(() => {});
    throw new Unavailable(`${name} hasn't finished after ${PROCESS_MS / 1000} s`);
  }
  if (!output.success) throw new TransferError(`${name} exited with ${output.signal ?? `code ${output.code}`}`);
  return parseJson(name, output.stdout);
}

// ---- Services
function fromWebIdentity({ variable, region, client }: CredentialOptions): CredentialSource | undefined {
  const [path, role] = [variable("AWS_WEB_IDENTITY_TOKEN_FILE"), variable("AWS_ROLE_ARN")];
  if (path === undefined) return undefined;
  if (role === undefined) throw new TransferError("AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
  const endpoint = variable("AWS_ENDPOINT_URL_STS") ?? variable("AWS_ENDPOINT_URL");
  const url = parseUrl("AWS_ENDPOINT_URL_STS", endpoint ?? `https://sts.${domainAtAws(region)}`);
  const name = `can't assume ${role}`;
  return async () => {
    const form = new URLSearchParams({
      Action: "AssumeRoleWithWebIdentity",
      Version: "2011-06-15",
      RoleArn: role,
      RoleSessionName: variable("AWS_ROLE_SESSION_NAME") ?? "dynomite",
      WebIdentityToken: await readToken(path),
    });
    const headers = { "content-type": "application/x-www-form-urlencoded" };
    const body = await ask(name, url, { method: "POST", headers, body: encode(String(form)), client });
    const texts = textsOf(body);
    return parseFields(name, Object.fromEntries(Object.keys(fields.entries).map((key) => [key, texts[key]?.[0]])));
  };
}

function fromContainer({ variable, client }: CredentialOptions): CredentialSource | undefined {
  const path = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
  const text = path ? `http://${ECS_HOST}/${path.replace(/^\//, "")}` : variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
  if (text === undefined) return undefined;
  const url = parseUrl("AWS_CONTAINER_CREDENTIALS_FULL_URI", text);
  const isLocal = /^(127(\.\d+){3}|\[::1\]|localhost)$/.test(url.hostname) ||
    [ECS_HOST, ...EKS_HOSTS].includes(url.hostname);
  if (url.protocol === "http:" && !isLocal) {
    throw new TransferError(
      `AWS_CONTAINER_CREDENTIALS_FULL_URI: expected https://, or a host of loopback, ECS or EKS, got ${url.origin}`,
    );
  }
  const name = "can't get the container's credentials";
  return async () => {
    const file = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    const token = file ? await readToken(file) : variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    return parseJson(name, await askLocal(name, url, { headers: token ? { authorization: token } : {}, client }));
  };
}

/** Uses only version 2 of the service, which needs a token. */
function fromInstance({ variable, client }: CredentialOptions): CredentialSource {
  const setting = "AWS_EC2_METADATA_SERVICE_ENDPOINT";
  const base = new URL("/latest/", parseUrl(setting, variable(setting) ?? INSTANCE_ENDPOINT));
  const name = "can't get the instance's role";
  const send = (path: string, method: string, headers: HeadersInit) =>
    askLocal(name, new URL(path, base), { method, headers, client });
  return async () => {
    const token = decode(await send("api/token", "PUT", { "x-aws-ec2-metadata-token-ttl-seconds": "60" }));
    const get = (role: string) =>
      send(`meta-data/iam/security-credentials/${role}`, "GET", { "x-aws-ec2-metadata-token": token });
    return parseJson(name, await get(encodeURIComponent(decode(await get("")).trim())));
  };
}

/** Bypasses HTTP_PROXY, which would see the credentials, or return those of its own machine. */
function askLocal(name: string, url: URL, request: HttpRequest): Promise<Uint8Array> {
  const send = url.protocol === "http:" ? exchangeDirectly : exchange;
  return ask(name, url, { ...request, silenceMs: LOCAL_SILENCE_MS }, send);
}

async function ask(name: string, url: URL, request: HttpRequest, send = exchange): Promise<Uint8Array> {
  const { status, body } = await send(name, url, request);
  if (status === 200) return body;
  const { Code: [code = String(status)] = [], Message: [reason] = [] } = textsOf(body);
  const isTemporary = isTemporaryStatus(status) ||
    ["IDPCommunicationError", "InvalidIdentityToken", "Throttling"].includes(code);
  throw new (isTemporary ? Unavailable : TransferError)(
    `${name}: ${url.host} responded with ${code}${reason ? `: ${reason}` : ""}`,
  );
}

/** The platform replaces the file before its token expires. */
async function readToken(path: string): Promise<string> {
  const text = await Deno.readTextFile(path).catch((error) => {
    throw new TransferError(`can't read ${path}: ${describeReadError(error)}`);
  });
  return text.trim();
}

function parseUrl(variable: string, text: string): URL {
  if (/^https?:\/\/[^@]+$/.test(text) && URL.canParse(text)) return new URL(text);
  throw new TransferError(`${variable}: expected a URL with https:// or http://`);
}

const fields = object({
  AccessKeyId: string(),
  SecretAccessKey: string(),
  SessionToken: nullish(string()),
  Token: nullish(string()),
  Expiration: nullish(string()),
});

function parseJson(name: string, body: Uint8Array): Credentials {
  let value: unknown;
  try {
    value = JSON.parse(decode(body));
  } catch {
    // The parser's message would quote the secrets.
  }
  return parseFields(name, value);
}

function parseFields(name: string, value: unknown): Credentials {
  const { success, output } = safeParse(fields, value);
  if (!success) throw new TransferError(`${name}: expected a result with AccessKeyId and SecretAccessKey`);
  const expiresAt = output.Expiration ? Date.parse(output.Expiration) : undefined;
  if (Number.isNaN(expiresAt)) throw new TransferError(`${name}: expected a time, got "${output.Expiration}"`);
  const sessionToken = output.SessionToken || output.Token || undefined;
  return { accessKeyId: output.AccessKeyId, secretAccessKey: output.SecretAccessKey, sessionToken, expiresAt };
}
