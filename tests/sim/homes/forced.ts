/**
 * The oracle of ../datacenters, with homes that are set, moved and removed, also by force on both sides of a cut. One
 * write follows the other, and the clocks agree, so the order of the writes is that of their timestamps.
 */
import type { Reply } from "../../../conf/tools/torture/client.ts";
import { ErrorReply } from "../../../protocols/redis/wire/client/resp.ts";
import type { RespReply } from "../../support/resp_value.ts";
import type { Key } from "../datacenters/key.ts";
import { familyNames, RedisRegister, type RegisterWorld } from "../datacenters/registers.ts";
import type { Time, Words } from "../datacenters/world.ts";
import { Operators } from "./operators.ts";
import { NOT_EXECUTED } from "./workload.ts";
import type { HomesWorld } from "./world.ts";

const EPISODES = 3;
const RULES = ["all", "db 0", "prefix s", "prefix se", "prefix hash", "prefix z"];
/** For conflicts to be settled. */
const AFTERMATH_MS = 8_000;

class Failed extends Error {}

function respOf(reply: Reply): RespReply {
  if (reply instanceof ErrorReply) throw new Failed(reply.text);
  const type = reply === null ? "_" : Array.isArray(reply) ? "*" : "$";
  return { type, text: String(reply), items: Array.isArray(reply) ? reply.map(respOf) : undefined } as RespReply;
}

class Clients implements RegisterWorld {
  readonly plan = { store: "file" };

  constructor(readonly world: HomesWorld) {}

  call(region: number, words: Words): Promise<RespReply> {
    return this.callAll(region, [words]);
  }
  async callAll(region: number, commands: readonly Words[]): Promise<RespReply> {
    const { world } = this;
    const machine = world.pick(world.in(world.regions[region]!));
    using client = await machine.connect();
    if (client === undefined) throw new Failed("not executed");
    const reply = (await client.pipeline(commands.map((words) => words.map(String))))[commands.length - 1];
    world.trace(`${world.regions[region]} ${machine}> ${commands.flat().join(" ")} -> ${JSON.stringify(reply)}`);
    if (reply === undefined) throw new Failed("no reply");
    return respOf(reply);
  }
  callMemcached(): never {
    throw new Error("forced moves are simulated with Redis");
  }
  timeOfLastWrite(region: number, key: string): Time {
    const { world } = this;
    const node = world.in(world.regions[region]!).find(({ node }) => node !== undefined)?.node;
    const home = node?.homes.table.ofName({ key, database: 0 })?.home;
    return { timestamp: world.clock.now(), epoch: home ? world.regions.indexOf(home) : region };
  }
}

export async function runForced(world: HomesWorld): Promise<void> {
  const [clients, operators, { random }] = [new Clients(world), new Operators(world), world];
  /** `certain` lacks those to which a write has an unknown outcome. They need only be equal. */
  const [all, certain] = [[] as Key[], new Set<Key>()];
  for (const family of familyNames) {
    for (const mayEmpty of [false, false, false, true]) {
      const key = new RedisRegister(family + all.length, clients, family, mayEmpty);
      await key.begin(random);
      all.push(key);
      certain.add(key);
    }
  }
  const move = (isForced: boolean, machine = world.pick(world.members), rule = world.pick(RULES)) =>
    operators.move(machine, rule, world.chance(0.25) ? null : world.regionOf(machine), isForced);
  await world.sleep(500);

  let isOver = false;
  const write = async () => {
    for (let key = all[0]!; !isOver; await world.sleep(2 + random.below(60))) {
      if (world.chance(0.5)) key = world.pick(all);
      await key.write(random.below(world.regions.length), random).then(() => world.count("acknowledged"), (error) => {
        if (!(error instanceof Failed)) throw error;
        if (!NOT_EXECUTED.test(error.message)) certain.delete(key);
      });
    }
  };
  const writing = write();
  world.spawn(writing);
  for (let episode = 0; episode < EPISODES; episode++) {
    const [rule, lost] = [world.pick(RULES), world.pick(world.members)];
    await move(false, world.chance(0.7) ? lost : undefined, rule);
    await world.sleep(random.below(1000));
    const faults = [world.strike("cut", lost, 6000 + random.below(4000))];
    await world.sleep(random.below(2000));
    if (world.chance(0.5)) faults.push(world.strike(world.pick(["lag", "kill"]), world.pick(world.members), 1500));
    const other = world.pick(world.members.filter((machine) => world.regionOf(machine) !== world.regionOf(lost)));
    await Promise.all([...faults, move(true, other, rule), world.chance(0.3) && move(true, lost)]);
    await world.sleep(random.below(2000));
  }
  isOver = true;
  await writing;
  await operators.finish();
  await world.sleep(AFTERMATH_MS);
  for (const key of all) {
    const values = await Array.fromAsync(world.regions.keys(), (region) => key.read(region));
    if (new Set(values).size > 1) world.report("differ", `${key.name} is ${values.join(" and ")}`);
    else if (certain.has(key)) {
      world.count("checked keys");
      await key.check!((_, text) => world.report("wrong-value", text));
    }
  }
}
