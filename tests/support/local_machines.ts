/**
 * The machines a.example, b.example and so on, as folders and free ports of 127.0.0.1. Their commands are written as on
 * real machines; only the names and ports are replaced.
 */
import { isFree } from "../../conf/tools/demo/ports.ts";
import { caFileIn, type Checklist, HOST_NAME } from "../../conf/tools/torture/checklist.ts";
import { explain, Machine } from "./machines.ts";
import { freePort } from "./program.ts";

/** A node also listens at this distance from its client port, for clients of Redis Cluster. */
const CLUSTER_PORT_OFFSET = 10_000;

export function freeClientPort(): number {
  const port = freePort() - CLUSTER_PORT_OFFSET;
  return isFree(port) ? port : freeClientPort();
}

export class LocalMachines implements AsyncDisposable {
  /** In the order of their first use. */
  readonly all: Machine[] = [];
  readonly #folder = Deno.makeTempDirSync({ prefix: "dynomite_machines_" });
  /** `HOST:PORT` for other nodes, by the name of the machine. */
  readonly #hosts = new Map<string, string>();

  /** With a `checklist`, the nodes get its host name, files and flags, and clients log in as its user. */
  constructor(readonly checklist?: Checklist) {}

  /** The machine `LETTER.example`. */
  get(letter: string): Machine {
    const name = `${letter}.example`;
    return this.all.find((machine) => machine.name === name) ?? this.#add(name);
  }

  #add(name: string): Machine {
    const disk = `${this.#folder}/${name}`;
    Deno.mkdirSync(disk);
    const { checklist } = this;
    const [peers, port, statsPort] = [freePort(), freeClientPort(), freePort()];
    this.#hosts.set(name, `${checklist ? HOST_NAME : "127.0.0.1"}:${peers}`);
    const flags = checklist?.install(disk, { clients: port, peers }) ?? [`--port=${port}`];
    const argumentsOf = (line: string) => {
      const words = line.replaceAll(/\b([a-z])\.example\b/g, (_, letter) => this.#hosts.get(this.get(letter).name)!)
        .split(" ");
      if (words.includes("--host")) return [...words, ...flags, `--stats-port=${statsPort}`];
      if (checklist && !line.startsWith("-")) words.push("--ca-file", caFileIn(disk));
      // A command finds the ports of its node through the node's data.
      return words.includes("--data") ? words : [...words, "--data", "node.db"];
    };
    const prefix = ["sh", "-c", 'cd "$0" && exec "$@"', disk];
    const site = { address: "127.0.0.1", port, statsPort, prefix, argumentsOf, login: checklist?.login };
    this.all.push(new Machine(name, disk, site));
    return this.all.at(-1)!;
  }

  /** The output of a command, with the names that it would have on real machines. */
  toShown(output: string): string {
    for (const [name, host] of this.#hosts) {
      output = output.replaceAll(`--join ${host}`, `--join ${name}`).replaceAll(host, `${name}:8101`);
    }
    return output;
  }

  explain<T>(test: () => Promise<T>): Promise<T> {
    return explain(this.all, test);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.all.map((machine) => machine.close()));
    await Deno.remove(this.#folder, { recursive: true });
  }
}
