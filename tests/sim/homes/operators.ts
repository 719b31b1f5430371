/** The operators who move homes, and the faults that strike in the middle of their moves. */
import { definitionOf, type HomeOutcome, restricts, ruleNameOf } from "../../../core/contracts/homes.ts";
import type { Machine } from "../operator/machine.ts";
import { type Fault, isCalm } from "./plan.ts";
import type { HomesWorld } from "./world.ts";

const END_MS = 30_000;

export class Operators {
  readonly #world: HomesWorld;

  constructor(world: HomesWorld) {
    this.#world = world;
  }

  /** Returns undefined if the node is down, or dies meanwhile. */
  async move(
    machine: Machine,
    rule: string,
    home: string | null,
    isForced = false,
    only?: readonly string[] | null,
  ): Promise<HomeOutcome | undefined> {
    const [world, { process }] = [this.#world, machine];
    if (machine.node === undefined || process!.isBlocked) return undefined;
    const command = `${machine}$ home ${rule} ${home ?? "--undo"}${isForced ? " --force" : ""}` +
      (only === undefined ? "" : only === null ? " --everywhere" : ` --only ${only}`);
    world.trace(command);
    for (const { node } of world.plan.skipsDrain ? world.members : []) {
      if (node) node.homes.drain = () => Promise.resolve();
    }
    let outcome: HomeOutcome | undefined;
    world.spawn(world.home(machine, rule, home, isForced, undefined, only).then((result) => void (outcome = result)));
    await world.until(() => outcome !== undefined || process!.hasEnded, Infinity, 20);
    world.trace(`${command}: ${JSON.stringify(outcome)}`);
    if (outcome === undefined) return undefined;
    if (!("failure" in outcome)) world.count(outcome.skipped.length > 0 ? "forced moves" : "moves");
    else if (
      isCalm(world.plan) &&
      !/overtaken|there is no rule|stored only in|--only has|no datacenter stores/.test(outcome.failure)
    ) {
      world.report("needless-failure", `${command}: ${outcome.failure}`);
    }
    return outcome;
  }

  /** Injects the plan's faults until `isOver`, and resolves when they have ended. */
  async injectFaults(isOver: () => boolean): Promise<void> {
    const world = this.#world;
    const faults: Promise<void>[] = [];
    while (world.plan.faults.length > 0 && !isOver()) {
      await world.sleep(world.random.below(1000));
      const fault = world.pick(world.plan.faults);
      const target = await this.#aim(fault);
      const ms = 100 + world.random.below(world.chance(0.15) ? 7000 : 1200);
      faults.push(world.strike(fault, target, ms));
      world.spawn(faults.at(-1)!);
      if (ms < 2000 && world.chance(0.7)) await (fault === "outage" ? faults.at(-1) : world.sleep(ms));
    }
    await Promise.all(faults);
  }

  /** Waits for a step of a move, and returns a node that takes part in it. Some faults strike at any time. */
  async #aim(fault: Fault): Promise<Machine> {
    const world = this.#world;
    const rulesOf = ({ node }: Machine) => node?.homes.rules ?? [];
    const homes = world.members.flatMap((machine) =>
      rulesOf(machine).filter(({ home, isMoving }) => !isMoving && home === world.regionOf(machine))
        .map(({ keys }) => ({ machine, name: ruleNameOf(keys) }))
    );
    const steps: (() => readonly Machine[])[] = [
      () => world.members,
      () => world.primaries,
      // A move goes on without a node that has no primary, although its clients have requests on their way.
      () => [...world.waiting.values()].filter((machine) => !world.primaries.includes(machine)),
      // The node that runs a move is the first to have its rule.
      () => world.members.filter((machine) => rulesOf(machine).some(({ isMoving }) => isMoving)),
      // The old home gets the fence.
      () =>
        homes.filter(({ machine, name }) => machine.node?.homes.ruleNamed(name)?.isMoving).map((one) => one.machine),
    ];
    const find = fault === "outage" && world.chance(0.7) ? steps.at(-1)! : world.pick(steps);
    const target = world.pick(await world.until(() => find().length > 0, 1500, 5) ? find() : world.members);
    if (world.chance(0.4)) await world.sleep(world.random.below(150));
    return target;
  }

  async #liftAll(machine: Machine): Promise<void> {
    const world = this.#world;
    const problems = () => world.members.flatMap(({ node }) => node!.purge.problem ?? []);
    if (!await world.until(() => problems().length === 0, END_MS)) world.report("stuck", problems().join());
    for (const { node } of world.members) {
      const { keys } = await node!.dataStore.logDatastore!.scanKeys(undefined, 100_000);
      const barred = keys.filter((key) => node!.homes.residency?.of(key, node!.options.datacenter) === "barred");
      if (barred.length > 0) world.report("exposed", `${node!.options.datacenter} has ${JSON.stringify(barred)}`);
    }
    for (const { keys, home } of machine.node!.homes.rules.filter(({ storage }) => storage !== undefined)) {
      const outcome = await this.move(machine, ruleNameOf(keys), home, false, null);
      if (outcome === undefined || "failure" in outcome) {
        world.report("stuck", `--everywhere: ${JSON.stringify(outcome)}`);
      }
    }
  }

  /** To be called after the faults. Waits until all moves have ended, and then removes all homes. */
  async finish(): Promise<void> {
    const world = this.#world;
    const rules = () =>
      world.members.map(({ node }) =>
        node?.homes.rules.map((rule) => JSON.stringify(definitionOf(rule))).sort().join()
      );
    const hasEnded = () =>
      new Set(rules()).size === 1 &&
      world.members.every(({ node }) => node?.homes.rules.every((rule) => !rule.isMoving));
    if (!await world.until(hasEnded, END_MS)) return world.report("stuck", `the rules are ${rules().join("\n")}`);
    // Links are opened again with a backoff.
    const isLinked = ({ node }: Machine) =>
      node!.settings.state!.nodes.every(({ isUp }) => isUp) &&
      world.regions.every((name) => name === node!.logs.routing.datacenter || node!.logs.stateOf(name) === "up");
    if (!await world.until(() => world.members.every(isLinked), END_MS)) world.report("stuck", "a link stays down");
    const machine = world.pick(world.members);
    if (world.plan.mode === "confined") await this.#liftAll(machine);
    await Promise.all(
      machine.node!.homes.rules.filter(restricts).map(async ({ keys }) => {
        const outcome = await this.move(machine, ruleNameOf(keys), null);
        if (outcome === undefined || "failure" in outcome) world.report("stuck", `--undo: ${JSON.stringify(outcome)}`);
      }),
    );
  }
}
