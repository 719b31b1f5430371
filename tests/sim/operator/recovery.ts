/**
 * Follows the advice of `dynomite status` until it says healthy at all members. The operator knows which files each
 * member had, and accepts a loss only when no node is left to start.
 */
import type { Finding } from "../../../conf/cli/status/status.ts";
import { dataOf } from "../../../core/replication/cluster/roster.ts";
import { addressOf } from "../../../core/system/transport.ts";
import type { Checks } from "./checks.ts";
import type { Machine } from "./machine.ts";
import { type Episode, joinFlags } from "./slips.ts";
import type { Volume, World } from "./world.ts";

const RECOVERY_MS_MAX = 240_000;
const COMMAND_MS_MAX = 15_000;
/** The operator acts on a finding that has lasted this long, and accepts a loss after the second time. */
const PATIENCE_MS = { start: 1_000, command: 6_000, loss: 15_000 };
const STARTS_MAX = 3;

export class Recovery {
  readonly #episode: Episode;
  readonly #world: World;
  readonly #checks: Checks;
  readonly #starts = new Map<Volume, number>();
  #actedAt: number;
  #startedAt: number;

  constructor(episode: Episode, checks: Checks) {
    this.#episode = episode;
    this.#world = episode.world;
    this.#checks = checks;
    this.#actedAt = this.#startedAt = episode.world.clock.now();
  }

  async run(): Promise<void> {
    const world = this.#world;
    const end = world.clock.now() + RECOVERY_MS_MAX;
    for (let healthy = 0, failed = 0;; await world.sleep(PATIENCE_MS.start)) {
      const [at, findings] = await this.#examine();
      healthy = findings.length === 0 ? healthy + 1 : 0;
      if (healthy >= 3) {
        const error = await this.#checks.audit();
        if (error === undefined) return;
        // A node may have begun to restart, to take further tokens.
        if (++failed > 1) return world.report("healthy-but-failing", error);
      }
      const text = findings.map(({ text, remedy }) => `${text} [${remedy ?? "no remedy"}]`).join("; ");
      if (text !== "") world.trace(`status at ${at}: ${text}`);
      if (world.clock.now() > end) return world.report("useless-advice", `status at ${at}: ${text}`);
      if (at === undefined) await this.#startAll();
      else await this.#follow(at, findings);
    }
  }
  async #examine(): Promise<[Machine | undefined, Finding[]]> {
    const { owners, random } = this.#world;
    const first = random.below(owners.length);
    for (const machine of [...owners.slice(first), ...owners.slice(0, first)]) {
      const findings = (await machine.status()).filter(({ level }) => level !== "healthy");
      if (findings.length > 0) return [machine, findings];
    }
    return [owners[0], owners.length > 0 ? [] : [{ level: "unknown", text: "no member answers" }]];
  }

  async #follow(at: Machine, findings: readonly Finding[]): Promise<void> {
    const world = this.#world;
    const advice = findings.flatMap(({ remedy }) => remedy ?? []);
    for (const remedy of advice.filter((text) => text.startsWith("Start "))) {
      const [address] = /[\w.-]+:8101/.exec(remedy) ?? [];
      const volume = address === undefined ? undefined : this.#volumeOf(at, address);
      if (volume !== undefined) await this.#start(volume);
    }
    if (world.clock.now() - this.#actedAt < PATIENCE_MS.command) return;
    const lines = advice.flatMap((remedy) =>
      /dynomite ((?:replace|remove|ring) [^;,]*?)\.?(?:$|[;,])/.exec(remedy)?.[1] ?? []
    );
    if (lines.length > 0) await this.#command(at, world.pick(lines));
    else if (advice.some((remedy) => /^Add .* with --join/.test(remedy))) this.#addNode(at);
    else return;
    this.#actedAt = world.clock.now();
  }
  /** An error that names a flag or another command is followed, too. */
  async #command(at: Machine, line: string): Promise<void> {
    const world = this.#world;
    if (line.includes("--lose-keys")) {
      await this.#startAll();
      if (world.clock.now() - this.#startedAt < PATIENCE_MS.loss) return;
      const { layout: { copies, store } } = world;
      if (this.#episode.damage + this.#countShutOut(at) < (copies >= 3 && store === "file" ? 2 : 1)) {
        world.report("needless-consent", line);
      }
      this.#checks.mayLose = true;
    }
    const datacenter = at.node?.topology.nodes.find((node) => line.startsWith(`replace ${addressOf(node)}`))
      ?.datacenter;
    const isSpare = ({ isUp, node, flags }: Machine) => isUp && !node && flags.spare && flags.datacenter === datacenter;
    if (datacenter !== undefined && !world.machines.some(isSpare)) this.#addNode(at, { spare: "true", datacenter });
    const error = await at.run(line, COMMAND_MS_MAX);
    if (error?.includes("--lose-keys") && !line.includes("--lose-keys")) await this.#command(at, `${line} --lose-keys`);
  }
  /** Intact members that were replaced in this episode. Until its successor has a vote, each is one copy less. */
  #countShutOut({ node }: Machine): number {
    const replaced = node?.map.map?.agreement?.config.roster?.replaced ?? [];
    const { memberIds, victim } = this.#episode;
    return this.#volumes.filter(({ use }) =>
      use!.machine !== victim && memberIds.includes(use!.memberId) && replaced.includes(dataOf(use!.memberId))
    ).length;
  }
  #addNode(contact: Machine, flags = {}): void {
    Object.assign(this.#world.addMachine(), { flags: { ...joinFlags(this.#world, [contact]), ...flags } }).start();
  }

  get #volumes(): Volume[] {
    return [...this.#world.volumes].filter(({ use }) => use !== undefined && use.cluster === this.#world.cluster);
  }
  /** The files of the member whose place has this address now. */
  #volumeOf({ node }: Machine, address: string): Volume | undefined {
    const place = node?.topology.nodes.find((other) => addressOf(other) === address);
    const id = place && node!.logs.members.idAt(place);
    const fits = ({ use }: Volume) => id ? dataOf(use!.memberId) === dataOf(id) : use!.machine.address === address;
    return this.#volumes.findLast(({ use }) => use!.memberId === id) ?? this.#volumes.findLast(fits);
  }
  async #startAll(): Promise<void> {
    for (const volume of this.#volumes.reverse()) {
      const machine = volume.use?.machine;
      if (machine !== undefined && !this.#world.owners.includes(machine)) await this.#start(volume);
    }
  }
  async #start(volume: Volume): Promise<void> {
    const world = this.#world;
    const [{ machine }, starts] = [volume.use!, this.#starts.get(volume) ?? 0];
    if (starts === STARTS_MAX || (world.serving.includes(machine) && machine.volume === volume)) return;
    this.#starts.set(volume, starts + 1);
    await machine.stop();
    machine.volume = volume;
    const contacts = world.owners.length > 0 ? world.owners : [machine];
    machine.start(volume.nodeFile?.place && starts === 0 ? {} : joinFlags(world, contacts));
    await world.until(() => !machine.isUp || machine.node !== undefined, 10_000);
    const [, strangers = ""] = /stop (.+) first/.exec(machine.process!.error ?? "") ?? [];
    for (const stranger of strangers.split(", ")) await world.find(stranger)?.stop();
    this.#actedAt = this.#startedAt = world.clock.now();
  }
}
