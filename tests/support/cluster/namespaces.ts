/**
 * A cluster whose machines are namespaces on one bridge, which reaches no other network. Each has its own address, host
 * name, /run and /var/lib/dynomite, so the program runs there with the ports and paths that users have.
 */
import { type Machine, shell } from "./machine.ts";
import { RealCluster } from "./real_cluster.ts";

const UNUSED_MAC = "02:00:00:00:00:01";

export class NamespaceCluster extends RealCluster {
  readonly #subnet: string;
  /** What follows an address in `ip addr add`. */
  readonly #mask: string;
  readonly #bridge = `dyn${crypto.randomUUID().slice(0, 6)}`;
  /** The address of the test itself. */
  readonly gateway: string;

  private constructor(family: "IPv4" | "IPv6") {
    super();
    // RFC 2544 and RFC 5180 reserve these addresses for tests.
    this.#subnet = family === "IPv4" ? `198.18.${Deno.pid % 256}.` : `2001:2:0:${Deno.pid % 256 + 1}::`;
    this.#mask = family === "IPv4" ? "/24" : "/64 nodad";
    this.gateway = `${this.#subnet}1`;
  }

  static async create(family: "IPv4" | "IPv6" = "IPv4"): Promise<NamespaceCluster> {
    const network = new NamespaceCluster(family);
    const bridge = network.#bridge;
    await shell(`ip link add ${bridge} up type bridge; ip addr add ${network.gateway}${network.#mask} dev ${bridge}`);
    network.defer(() => shell(`ip link delete ${bridge}`));
    network.name("localhost", "127.0.0.1");
    return network;
  }

  name(name: string, address: string): void {
    Deno.writeTextFileSync(`${this.folder}/hosts`, `${address} ${name}\n`, { append: true });
  }

  /** `disk`: that of another machine. */
  async addMachine(name: string, disk = `${this.folder}/${name}`): Promise<Machine> {
    const number = this.nodes.length + 2;
    const args = ["--net", "--mount", "--uts", "sh", "-c", "echo; exec cat"];
    const holder = new Deno.Command("unshare", { args, stdin: "piped", stdout: "piped" }).spawn();
    // This process keeps the namespaces alive.
    this.defer(async () => void await holder.stdin.close().then(() => holder.status));
    const machine = this.add({
      name,
      disk,
      host: `${this.#subnet}${number}`,
      port: 8102,
      peerPort: 8101,
      statsPort: 22222,
      prefix: ["nsenter", `--target=${holder.pid}`, "--net", "--mount", "--uts", "env", `--chdir=${disk}`],
    });
    for await (const _ of holder.stdout) break;
    this.name(name, machine.host);
    await shell(
      `ip link add ${this.#bridge}-${number} up master ${this.#bridge} type veth peer name eth0 netns ${holder.pid}`,
    );
    await machine.shell(`ip link set lo up; ip addr add ${machine.host}${this.#mask} dev eth0; ip link set eth0 up
      hostname ${name.split(".")[0]}; mount --bind ${this.folder}/hosts /etc/hosts; mount -t tmpfs none /run
      mount -t tmpfs none /var/lib; mkdir /var/lib/dynomite; mount --bind ${disk} /var/lib/dynomite`);
    return machine;
  }

  /** Silently drops all packets between two groups of machines. Returns a function that ends the cut. */
  async cut(one: readonly Machine[], other: readonly Machine[]): Promise<() => Promise<void>> {
    const forPairs = async (command: (host: string) => string) => {
      for (const [from, to] of [[one, other], [other, one]] as const) {
        await Promise.all(from.map((machine) => machine.shell(to.map(({ host }) => command(host)).join("\n"))));
      }
    };
    await forPairs((host) => `ip neighbour replace ${host} dev eth0 lladdr ${UNUSED_MAC}`);
    return () => forPairs((host) => `ip neighbour delete ${host} dev eth0`);
  }
}
