/** One machine, which runs a node with `--host` and the commands of an operator. Secrets are compared, without TLS. */
import { config } from "../../../conf/cli/config.ts";
import { home } from "../../../conf/cli/home.ts";
import { joinedRoutes } from "../../../conf/setup/start_node.ts";
import { removeCommand, replaceCommand } from "../../../conf/cli/ring/node_commands.ts";
import { ring } from "../../../conf/cli/ring/command.ts";
import { AdminClient, AdminError } from "../../../conf/cli/shared/admin_client.ts";
import { readCommand } from "../../../conf/cli/shared/arguments.ts";
import type { Command } from "../../../conf/cli/shared/command.ts";
import { examine, type Finding } from "../../../conf/cli/status/status.ts";
import { loadProgramConf } from "../../../conf/options/load.ts";
import { emptyNodeFile } from "../../../conf/options/node_file.ts";
import type { Settings } from "../../../conf/options/settings.ts";
import { JoinedNode } from "../../../conf/setup/join/joined_node.ts";
import type { CallHandler, PeerPort } from "../../../conf/setup/join/peer_port.ts";
import { responderOf } from "../../../core/admin/admin_server.ts";
import { topologyBody } from "../../../core/reports/admin_bodies.ts";
import { withNameCache } from "../../../core/net/name_cache.ts";
import type { Node } from "../../../core/node/node.ts";
import { isMember, readMap } from "../../../core/replication/cluster/cluster_map.ts";
import { dataOf } from "../../../core/replication/cluster/roster.ts";
import { Engine } from "../../../core/storage/embedded/mod.ts";
import { sleep } from "../../../core/system/clock.ts";
import { messageOf } from "../../../core/system/logger.ts";
import { randomId, SeededRandom } from "../../../core/system/random.ts";
import { addressOf, formatAddress } from "../../../core/system/transport.ts";
import { CallError } from "../../../gossip/join/calls.ts";
import { SimDisk } from "../../support/sim_disk.ts";
import { type NodeProcess, SimMachine } from "../../support/sim_machine.ts";
import { DATA_FILE } from "../../support/sim_stores.ts";
import { PEER_PORT } from "../../support/sim_world.ts";
import type { Volume, World } from "./world.ts";

const CALL_MS = 3;
const CALL_TIMEOUT_MS = 2_000;

const commands: Readonly<Record<string, Command>> = {
  remove: removeCommand,
  replace: replaceCommand,
  ring,
  config,
  home,
};

interface State {
  readonly volume: Volume;
  port?: { secrets: readonly string[]; readonly handler: CallHandler };
  isListening: boolean;
  /** Undefined until it accepts clients. */
  joined?: JoinedNode;
  /** The error with which it has exited. */
  error?: string | undefined;
}

export class Machine extends SimMachine<State> {
  /** The flags with which it is usually started, besides `--host` and `--data`. */
  flags: Settings = {};
  volume: Volume;
  readonly #world: World<string>;

  constructor(host: string, world: World<string>) {
    super(host, world);
    this.#world = world;
    this.volume = world.createVolume();
  }

  /** Undefined unless it accepts clients. */
  get node(): Node | undefined {
    const node = this.isUp ? this.process!.joined?.node : undefined;
    return node?.ports.serving ? node : undefined;
  }

  /** Returns at once. Does nothing if it is up. */
  start(flags = this.flags): void {
    if (this.isUp) return;
    const [world, { host, volume, volume: { store: { server, disk } } }] = [this.#world, this];
    world.trace(`start ${this} ${JSON.stringify(flags)}, ${volume.nodeFile?.memberId ?? "no place"}`);
    const process = this.startProcess(volume.store, { volume, isListening: false });
    const parts = this.nodeParts();
    const ports = { listen: `${host}:${this.clientPort}`, dyn_listen: `${host}:${PEER_PORT}`, insecure: "true" };
    const servers = server.kind === "tcp" && { servers: addressOf(server) };
    const memory = world.layout.values === "cold" && { data_store_maxmemory: "100000" };
    const exit = (error: string | undefined) => {
      if (process.hasEnded) return;
      world.trace(`${this} exits: ${process.error = error}`);
      // Replacing the node would hide that it can't read what it has written.
      if (/unknown change|invariant/.test(error ?? "")) world.report("crash", `${this}: ${error}`);
      this.kill();
    };
    this.join({ host, data: DATA_FILE, ...ports, ...servers, ...memory, ...flags }, parts, {
      loadConf: (flags, known) => loadProgramConf(flags, known ?? volume.nodeFile ?? emptyNodeFile),
      writeNodeFile: (_, file) => {
        if (process.hasEnded) return;
        if (disk?.files.space("/")?.freeBytes === 0) throw new Error("No space left on device");
        volume.nodeFile = JSON.parse(JSON.stringify(file));
        volume.use = file.memberId ? { cluster: file.cluster, memberId: file.memberId, machine: this } : undefined;
      },
      readNodeFile: () => undefined,
      needsIpv6: () => Promise.resolve(false),
      createSecret: () => randomId(parts.random),
      writeSecret: () => {},
      openPeerPort: (secrets, handler) => {
        process.port = { secrets, handler };
        return Promise.resolve(this.#portOf(process));
      },
    }).then(async (joined) => {
      process.joined = joined;
      await joined.finished;
      exit(joined.whyStopped());
    }).catch((error) => {
      if (!process.hasEnded && (error.name !== "Error" || /invariant/.test(error.message))) {
        world.report("crash", error.stack);
      }
      exit(messageOf(error));
    });
  }
  protected join(...args: Parameters<typeof JoinedNode.start>): Promise<JoinedNode> {
    return JoinedNode.start(...args);
  }
  override kill(): void {
    if (!this.isUp) return;
    super.kill();
    const { volume } = this.process!;
    volume.use ??= this.#useInData(volume);
  }
  /** The data has the ids of a new member a moment before its node file. */
  #useInData({ store: { disk }, nodeFile }: Volume): Volume["use"] {
    if (disk?.files.stat(DATA_FILE) === undefined) return undefined;
    const [copy, { clock }] = [new SimDisk(new SeededRandom(1)), this.#world];
    copy.restoreFiles(disk.copyFiles());
    let engine;
    try {
      engine = new Engine({ files: copy.files, path: DATA_FILE, clock, random: new SeededRandom(1) });
    } catch (error) {
      if (this.#world.layout.values !== undefined) return undefined;
      throw error;
    }
    const map = readMap(engine.file!.logs.map);
    const isNew = map !== undefined && isMember(map) && map.node.id !== dataOf(nodeFile?.memberId ?? "");
    return isNew ? { cluster: map.cluster, memberId: map.node.id, machine: this } : undefined;
  }
  /** SIGTERM. It ends a node that is still starting at once. */
  async stop(): Promise<void> {
    if (this.node === undefined) return this.kill();
    const process = this.process!;
    void process.joined!.stop();
    await this.#world.until(() => process.hasEnded, Infinity);
  }

  /** What `dynomite status` finds, besides that all machines run with `--insecure`, and servers without a file. */
  async status(): Promise<Finding[]> {
    if (this.node === undefined) return [{ level: "unknown", text: `${this} doesn't answer` }];
    return examine(await this.adminClient().getObject("/topology", topologyBody), []).filter(({ text }) =>
      !text.startsWith("insecure=true") && !text.includes("no append-only file")
    );
  }
  /** Runs `dynomite ...`, and interrupts it after `limitMs`. Returns its error, or undefined. */
  async run(line: string, limitMs: number): Promise<string | undefined> {
    const world = this.#world;
    world.trace(`${this}$ dynomite ${line}`);
    const [name, ...args] = line.split(" ");
    const command = commands[name!]!;
    const client = this.adminClient(world.clock.now() + limitMs);
    const error = await command.run(readCommand(args, command), client).then(() => undefined, (error) => {
      if (error instanceof AdminError || error instanceof Interrupted) return error.message;
      throw error;
    });
    world.trace(`${this}$ dynomite ${line}: ${error ?? "done"}`);
    return error;
  }
  adminClient(interruptAt = Infinity, headers: Readonly<Record<string, string>> = {}): AdminClient {
    const { clock } = this.#world;
    const get: AdminClient["get"] = async (path) => {
      if (clock.now() >= interruptAt) throw new Interrupted("interrupted");
      const { node, host, process } = this;
      if (node === undefined) throw new AdminError(`can't reach ${this}`);
      const joined = joinedRoutes(process!.joined!, process!.joined!.conf);
      const respond = responderOf({
        node,
        host,
        joined,
        guard: { adminToken: undefined, isAdministrator: () => true },
        secret: undefined,
        logLevel: undefined,
        reload: undefined,
      });
      const request = {
        method: "GET",
        url: `http://localhost${path}`,
        headers: new Headers(headers),
        callerAddress: "127.0.0.1",
      };
      const timeoutMs = /^\/(homes|drain)\//.test(path) ? home.timeoutMs! : CALL_TIMEOUT_MS;
      const response = await Promise.race([respond(request), sleep(timeoutMs, clock)]);
      if (response === undefined) throw new AdminError(`${this} doesn't answer`);
      return { status: response.status, body: await response.text() };
    };
    return Object.assign(new AdminClient({ kind: "tcp", host: this.host, port: 22222 }, { timeoutMs: 0 }), {
      get,
      withHeaders: (headers: Readonly<Record<string, string>>) => this.adminClient(interruptAt, headers),
      clock,
    });
  }

  #portOf(process: NodeProcess<State>): PeerPort {
    const [world, clock] = [this.#world, process];
    const sockets = withNameCache(process.host, clock);
    const portAt = (address: string) => {
      const other = world.find(address);
      return other?.isUp && other.process!.isListening && world.areLinked(this, other)
        ? other.process!.port
        : undefined;
    };
    const hasOtherSecret = (address: string) => {
      const [own, theirs] = [process.port!.secrets, (portAt(address) ?? process.port!).secrets];
      return !own.includes(theirs[0]!) || !theirs.includes(own[0]!);
    };
    const send = <T>(value: T): Promise<T> => sleep(CALL_MS, clock).then(() => JSON.parse(JSON.stringify(value)));
    return {
      useSecrets: (secrets) => process.port!.secrets = secrets,
      resolve: (host) => Promise.resolve([host]),
      reportMissing: (address) => Promise.resolve(portAt(address)?.handler.onMissed(this.host)),
      call: async (address, call) => {
        const timeout = () => sleep(CALL_TIMEOUT_MS, clock).then(() => new CallError(`can't reach ${address}`));
        if (!world.areLinked(this, world.find(address) ?? this)) return await timeout();
        const sent = await send(call);
        if (hasOtherSecret(address)) return new CallError(`${address} has a different secret`, true);
        const answer = portAt(address)?.handler.answer(sent).then(send);
        if (answer === undefined) return new CallError(`can't reach ${address}: connection refused`);
        return await (call.type === "hello" ? answer : Promise.race([answer, timeout()]));
      },
      links: () => ({
        async listen(address) {
          const listener = await process.host.listen(address);
          process.isListening = true;
          const close = () => {
            process.isListening = false;
            listener.close();
          };
          return { ...listener, close };
        },
        connect: (address, timeoutMs) =>
          hasOtherSecret(formatAddress(address))
            ? Promise.reject(new Error("it has a different secret"))
            : sockets.connect(address, timeoutMs),
      }),
    };
  }
}

export class Interrupted extends Error {}
