/** An operator who changes the settings of the cluster, whatever state it is in. */
import type { Machine } from "./machine.ts";
import type { World } from "./world.ts";

const COMMAND_MS_MAX = 15_000;
/** Nodes report their settings at least this often. */
const REPORT_MS = 5_000;

/** Numeric settings without an effect on the workload. Those with a default are also reset. */
const defaults = { client_connections: "10000", slowlog_max_len: "128", "acllog-max-len": undefined };
type Name = keyof typeof defaults;
const names = Object.keys(defaults) as Name[];

export class SettingChanges {
  readonly #world: World;
  /** The last value that all members had, and those that were tried since. */
  readonly #possible = new Map<Name, string[]>();
  #next = 20_000;

  constructor(world: World) {
    this.#world = world;
  }

  /** The cluster is healthy, so these changes must last. */
  async beforeEpisode(): Promise<void> {
    const world = this.#world;
    for (const name of names) {
      const [machine, value] = [world.pick(world.owners), String(this.#next++)];
      await this.#change(machine, name, value);
      if ((await this.#read(name)).join() === value) this.#possible.set(name, [value]);
    }
  }
  /** A change at a node that is cut off can be lost with that node. */
  async duringEpisode(): Promise<void> {
    const world = this.#world;
    const [machine, name] = [world.pick(world.serving) as Machine | undefined, world.pick(names)];
    const isReset = defaults[name] !== undefined && world.chance(0.3);
    if (machine !== undefined) await this.#change(machine, name, isReset ? undefined : String(this.#next++));
  }
  async #change(machine: Machine, name: Name, value: string | undefined): Promise<void> {
    const world = this.#world;
    this.#possible.set(name, [...this.#possible.get(name) ?? [], value ?? defaults[name]!]);
    if (value === undefined || world.chance(0.5)) {
      return void await machine.run(value ? `config set ${name}=${value}` : `config reset ${name}`, COMMAND_MS_MAX);
    }
    world.trace(`${machine}> CONFIG SET ${name} ${value}`);
    using client = await machine.connect();
    const command = ["CONFIG", "SET", name, value];
    await client?.pipeline(world.chance(0.3) ? [["MULTI"], command, ["EXEC"]] : [command]);
  }

  /** To be called when the cluster has recovered. */
  async check(): Promise<void> {
    for (const [name, possible] of this.#possible) {
      let values: string[] = [];
      const areEqual = await this.#world.until(async () => (values = await this.#read(name)).length === 1, REPORT_MS);
      if (areEqual && possible.includes(values[0]!)) continue;
      this.#world.report("lost-setting", `${name} is ${values.join(" and ")}, expected ${possible.join(" or ")}`);
    }
  }
  /** The different values at the members. */
  async #read(name: Name): Promise<string[]> {
    const values = await Promise.all(this.#world.owners.map(async (machine) => {
      using client = await machine.connect();
      const reply = String(await client?.call("CONFIG", "GET", name));
      return /(\d+)\]?$/.exec(reply)?.[1] ?? reply;
    }));
    return [...new Set(values)];
  }
}
