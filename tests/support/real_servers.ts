/**
 * Starts Redis, Memcached and other servers for a test: on loopback, on a free port, without files.
 *
 *     testWith(["redis-server"], "pool.send() reaches a real Redis", async () => {
 *       await using server = await startRedis();
 *       ...server.port...
 *     });
 */
import { freePort, until } from "./program.ts";

/** The server of tests that don't name one. `tests/run.ts` sets it. */
export const redisProgram = Deno.env.get("REDIS_SERVER") ?? "redis-server";

/** A module for `redis-server --loadmodule`, of Debian's package redis-redisearch. Not all distributions have it. */
export const SEARCH_MODULE = "/usr/lib/redis/modules/redisearch.so";

/** Libraries of Debian's Python (/usr/bin/python3), Ruby, PHP and Go, and a path of each. */
const libraries: Readonly<Record<string, string>> = {
  "python3-redis": "/usr/lib/python3/dist-packages/redis",
  "python3-rq": "/usr/lib/python3/dist-packages/rq",
  "python3-celery": "/usr/lib/python3/dist-packages/celery",
  "python3-django-redis": "/usr/lib/python3/dist-packages/django_redis",
  "ruby-sidekiq": "/usr/bin/sidekiq",
  "ruby-redis-namespace": "/usr/lib/ruby/vendor_ruby/redis-namespace.rb",
  "ruby-dalli": "/usr/share/rubygems-integration/all/gems/dalli-3.0.6/lib/dalli.rb",
  "golang-gopkg-redis.v5-dev": "/usr/share/gocode/src/gopkg.in/redis.v5",
  "php-redis": "/etc/php/8.2/mods-available/redis.ini",
  "php-symfony-cache": "/usr/share/php/Symfony/Component/Cache",
  "php-memcached": "/etc/php/8.2/mods-available/memcached.ini",
};

/** Programs and libraries that tests use, and the Debian package of each. */
export const packages: Readonly<Record<string, string>> = {
  "redis-server": "redis-server",
  "redis-cli": "redis-tools",
  "redis-benchmark": "redis-tools",
  "memcached": "memcached",
  "memccapable": "libmemcached-tools",
  "memcdump": "libmemcached-tools",
  "chromium": "chromium",
  "age": "age",
  "haproxy": "haproxy",
  "promtool": "prometheus",
  "go": "golang-go",
  ...Object.fromEntries(Object.keys(libraries).map((library) => [library, library])),
};

/** The path of `program`, if it is in PATH. */
export function pathOf(program: string): string | undefined {
  const paths = (Deno.env.get("PATH") ?? "").split(":").map((folder) => `${folder}/${program}`);
  return paths.find((path) => {
    try {
      return Deno.statSync(path).isFile;
    } catch {
      return false;
    }
  });
}

/** `program` is a name or a whole path. */
export function isInstalled(program: string): boolean {
  const path = program.startsWith("/") ? program : libraries[program];
  if (path === undefined) return pathOf(program) !== undefined;
  try {
    return Deno.statSync(path) !== undefined;
  } catch {
    return false;
  }
}

/** The command that installs `programs` on Debian. */
export function installCommand(programs: readonly string[]): string {
  return `apt-get install ${[...new Set(programs.map((program) => packages[program]!))].join(" ")}`;
}

/**
 * Needed by tests whose nodes listen on 127.0.0.1, 127.0.0.2, ... Linux has all of these addresses; on macOS each is
 * added with `sudo ifconfig lo0 alias 127.0.0.2 up`.
 */
export const LOOPBACK_ADDRESSES = "the addresses 127.0.0.2 and 127.0.0.3";

function hasLoopbackAddresses(): boolean {
  try {
    for (const hostname of ["127.0.0.2", "127.0.0.3"]) Deno.listen({ hostname, port: 0 }).close();
    return true;
  } catch {
    return false;
  }
}

/** Needed by support/cluster/namespaces.ts. */
export const NAMESPACES = "the right to create namespaces and bridges";

function hasNamespaces(): boolean {
  if (Deno.build.os !== "linux" || !["ip", "unshare", "nsenter"].every(isInstalled)) return false;
  const script = "ip link add type bridge && ip link add type veth && mount --bind /dev/null /etc/hosts";
  return new Deno.Command("unshare", { args: ["--net", "--mount", "--uts", "sh", "-c", script] }).outputSync().success;
}
const checks: Readonly<Record<string, () => boolean>> = {
  [LOOPBACK_ADDRESSES]: hasLoopbackAddresses,
  [NAMESPACES]: hasNamespaces,
};

/** Whether a missing program fails its tests. */
const isCi = Deno.env.get("CI") === "true" && Deno.build.os === "linux";

/**
 * `Deno.test` for a test that needs programs or `LOOPBACK_ADDRESSES`. If one is missing, the test is skipped and its
 * name says why; under CI=true a missing program of `packages` fails it.
 */
export function testWith(
  needs: readonly string[],
  name: string,
  fn: (test: Deno.TestContext) => void | Promise<void>,
  options: Pick<Deno.TestDefinition, "sanitizeOps" | "sanitizeResources"> = {},
): void {
  const missing = needs.filter((need) => !(checks[need] ?? isInstalled)(need));
  const installable = missing.filter((need) => Object.hasOwn(packages, need));
  if (missing.length === 0) {
    Deno.test({ name, fn, ...options });
  } else if (isCi && installable.length > 0) {
    Deno.test(name, () => {
      throw new Error(`missing ${installable.join(", ")}; to install: ${installCommand(installable)}`);
    });
  } else {
    Deno.test({ name: `${name} (skipped: missing ${missing.join(", ")})`, ignore: true, fn });
  }
}

/** The program of C Dynomite, if DYNOMITE_C names it. */
export const originalProgram: string | undefined = Deno.env.get("DYNOMITE_C");

/** `testWith` for a test that also needs C Dynomite. */
export function testWithOriginal(
  programs: readonly string[],
  name: string,
  fn: (test: Deno.TestContext) => void | Promise<void>,
): void {
  if (originalProgram !== undefined) testWith(programs, name, fn);
  else Deno.test({ name: `${name} (skipped: DYNOMITE_C is not set)`, ignore: true, fn });
}

/** A running server. Disposing of it ends the process. */
export interface RealServer {
  /** `127.0.0.1`. */
  readonly host: string;
  readonly port: number;
  /** The unix socket it listens on, if any. */
  readonly socketPath: string | undefined;
  readonly pid: number;
  /** The last 64 KB that it printed. */
  readonly output: () => string;
  /** Sends a signal: SIGSTOP and SIGCONT freeze and thaw the server, SIGKILL crashes it. */
  kill(signal: Deno.Signal): void;
  /** Ends the process, by default with the signal that suits the server, and waits for it. Safe to call twice. */
  stop(signal?: Deno.Signal): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/** The version that the embedded engine announces, and so the reference of the tests that compare replies. */
export const REFERENCE = "redis-server-8.8";
export const REDIS_8_8: RedisOptions = { program: REFERENCE };
/** The oldest version that ordered replication supports. */
export const REDIS_7_0: RedisOptions = { program: "redis-server" };

export interface RedisOptions {
  /** Default: the one that REDIS_SERVER names, or `redis-server`. */
  readonly program?: string;
  /** Default: a free one. Set it to restart a server on its old port. */
  readonly port?: number;
  /** Also listen on this unix socket. */
  readonly socketPath?: string;
  /** `requirepass`. */
  readonly password?: string;
  /** The folder of its files. Default: it saves nothing. */
  readonly folder?: string;
  /** More options: `["--maxmemory", "10mb"]`. */
  readonly args?: readonly string[];
}

/** Starts `redis-server` and returns when it accepts connections. */
export function startRedis(options: RedisOptions = {}): Promise<RealServer> {
  return startOnFreePort(options.port, options.socketPath, "Ready to accept connections", (port) => ({
    program: options.program ?? redisProgram,
    endSignal: "SIGTERM",
    args: [
      ...["--port", String(port), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no", "--daemonize", "no"],
      // Servers without a folder share /tmp, and must not load each other's files.
      ...(options.folder === undefined
        ? ["--dir", "/tmp", "--dbfilename", `none-${Deno.pid}-${port}.rdb`]
        : ["--dir", options.folder]),
      ...(options.socketPath === undefined ? [] : ["--unixsocket", options.socketPath]),
      ...(options.password === undefined ? [] : ["--requirepass", options.password]),
      ...(options.args ?? []),
    ],
  }));
}

export interface MemcachedOptions {
  /** Default: a free one. */
  readonly port?: number;
  /** Listen on this unix socket instead of a port. */
  readonly socketPath?: string;
  /** More options: `["-I", "8m"]`. */
  readonly args?: readonly string[];
}

/** Starts `memcached` and returns when it accepts connections. */
export function startMemcached(options: MemcachedOptions = {}): Promise<RealServer> {
  return startOnFreePort(options.port, options.socketPath, undefined, (port) => ({
    program: "memcached",
    // It has nothing to save, and takes a second to react to SIGTERM.
    endSignal: "SIGKILL",
    args: [
      ...(options.socketPath === undefined
        ? ["-p", String(port), "-l", "127.0.0.1", "-U", "0"]
        : ["-s", options.socketPath]),
      // It refuses to run as root unless -u says so.
      ...(Deno.uid() === 0 ? ["-u", "root"] : []),
      ...["-t", "2"],
      ...(options.args ?? []),
    ],
  }));
}

/** How to start a server. */
export interface CommandLine {
  readonly program: string;
  readonly args: readonly string[];
  /** Added to the environment of the tests. */
  readonly env?: Readonly<Record<string, string>>;
  /** The signal that `stop` and disposing send. */
  readonly endSignal: Deno.Signal;
}

/** A free port can be taken before the server binds it; then the next one is tried. */
const PORT_TRIES = 5;

/**
 * Starts any server on `port`, or on a free one. Returns when the server has printed `readyText` or, if that is
 * undefined, accepts connections.
 */
export async function startOnFreePort(
  port: number | undefined,
  socketPath: string | undefined,
  readyText: string | undefined,
  commandLine: (port: number) => CommandLine,
): Promise<RealServer> {
  for (let tries = 1;; tries++) {
    const chosen = port ?? freePort();
    try {
      return await start(commandLine(chosen), chosen, socketPath, readyText);
    } catch (error) {
      const taken = error instanceof Error && /address already in use|failed to listen/i.test(error.message);
      if (!taken || port !== undefined || tries === PORT_TRIES) throw error;
    }
  }
}

/** Starts a program that is no server. Returns when it has printed `readyText`. */
export function startProcess(commandLine: CommandLine, readyText: string): Promise<RealServer> {
  return start(commandLine, 0, undefined, readyText);
}

async function start(
  { program, args, env, endSignal }: CommandLine,
  port: number,
  socketPath: string | undefined,
  readyText: string | undefined,
): Promise<RealServer> {
  const child = new Deno.Command(program, {
    args: [...args],
    env: { ...env },
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  let output = "";
  let ended = false;
  const read = async (stream: ReadableStream<Uint8Array<ArrayBuffer>>) => {
    for await (const text of stream.pipeThrough(new TextDecoderStream())) output = (output + text).slice(-65_536);
  };
  const end = Promise.all([read(child.stdout), read(child.stderr), child.status]).then(() => void (ended = true));
  const kill = (signal: Deno.Signal) => {
    if (!ended) child.kill(signal);
  };
  const stop = async (signal = endSignal) => {
    try {
      kill(signal);
      // A frozen process handles no SIGTERM.
      kill("SIGCONT");
    } catch {
      // It ended on its own.
    }
    await end;
  };
  const isReady = async () => {
    if (ended) throw new Error(`${program} ended while it started: ${output}`);
    if (readyText !== undefined) return output.includes(readyText);
    return await accepts(socketPath, port);
  };
  try {
    await until(`${program} is ready`, isReady);
  } catch (error) {
    await stop("SIGKILL");
    throw error;
  }
  return {
    host: "127.0.0.1",
    port,
    socketPath,
    pid: child.pid,
    output: () => output,
    kill,
    stop,
    [Symbol.asyncDispose]: () => stop(),
  };
}

/** True if a server listens on the unix socket or, without one, on this port of 127.0.0.1. */
export async function accepts(socketPath: string | undefined, port: number): Promise<boolean> {
  try {
    const connection = socketPath === undefined
      ? await Deno.connect({ hostname: "127.0.0.1", port })
      : await Deno.connect({ transport: "unix", path: socketPath });
    connection.close();
    return true;
  } catch {
    return false;
  }
}

/** Removes the built-in module of Redis 8 from replies to HELLO and MODULE LIST, in which a node lists no modules. */
export function withoutModules(replies: string): string {
  return replies.replace(/\*1\r\n[*%]\d\r\n\$4\r\nname\r\n\$9\r\nvectorset\r\n.*?args\r\n/gs, "");
}
