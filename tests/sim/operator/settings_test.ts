/** The settings of a cluster with `--host`. */
import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { changeSecret } from "../../../conf/cli/rotate.ts";
import { writeRotation } from "../../../conf/options/rotation.ts";
import type { Settings } from "../../../conf/options/settings.ts";
import { configBody, topologyBody } from "../../../core/reports/admin_bodies.ts";
import type { Machine } from "./machine.ts";
import { captureConsole } from "./simulate.ts";
import { joinFlags } from "./slips.ts";
import { World } from "./world.ts";

const LIMIT = "data_store_maxmemory";
const NEW_SECRET = "the-next-secret-of-the-cluster";

/** Starts a machine for each item of `flags`, one after the other. */
function testOn(
  name: string,
  flags: readonly Settings[],
  test: (world: World, ...machines: Machine[]) => Promise<void>,
): void {
  Deno.test(name, async () => {
    const world = new World({ copies: 3, nodes: 3, store: "file", commands: "same" }, 1);
    using _output = captureConsole(() => {});
    const run = async () => {
      for (const own of flags) await add(world, own);
      await test(world, ...world.machines);
    };
    await world.check(run(), 600_000);
  });
}
async function add(world: World, flags: Settings = {}): Promise<Machine> {
  const machine = world.addMachine();
  machine.flags = { ...joinFlags(world, world.machines.slice(0, 1)), ...flags };
  await restart(world, machine);
  return machine;
}
async function restart(world: World, machine: Machine, flags: Settings = {}): Promise<void> {
  await machine.stop();
  machine.start({ ...machine.flags, ...flags });
  const isReady = () => machine.node !== undefined && machine.node.insight.whyNotReady() === undefined;
  assert(await world.until(isReady, 30_000), machine.process!.error);
}
async function call(machine: Machine, ...lines: string[]): Promise<string> {
  using client = await machine.connect();
  const reply = (await client!.pipeline(lines.map((line) => line.split(" ")))).at(-1);
  return typeof reply === "string" || Array.isArray(reply) ? String(reply) : JSON.stringify(reply);
}
async function config(machine: Machine, line: string): Promise<void> {
  assertEquals(await machine.run(`config ${line}`, 10_000), undefined);
}
/** Each node's value with the first word of its source, and any value after a restart. */
async function shown({ machines }: World, option: string): Promise<string> {
  const texts = await Promise.all(machines.map(async (machine) => {
    const { options } = await machine.adminClient().getObject("/config", configBody);
    const { value, source, next } = options.find(({ name }) => name === option)!;
    return `${value} ${source.split(" ")[0]}${next ? ` ${next}` : ""}`;
  }));
  return texts.join(", ");
}
async function notices(machine: Machine): Promise<string> {
  return (await machine.adminClient().getObject("/topology", topologyBody)).notices.map(({ text }) => text).join("\n");
}

testOn("a new node inherits options and changes, and a reset undoes a change", [{
  [LIMIT]: "100mb",
  data_store_sync: "normal",
}, {}], async (world, a, b) => {
  assertEquals(await call(b, "CONFIG SET maxmemory 200mb client_rate_limit 5000"), "OK");
  const c = await add(world);
  assertEquals(await shown(world, LIMIT), "200mb set, 200mb set, 200mb set");
  assertEquals([await call(c, "CONFIG GET appendfsync"), c.node!.clients.usage.rateLimit], [
    "appendfsync,everysec",
    5000,
  ]);
  await config(c, `reset ${LIMIT}`);
  assertEquals(await shown(world, LIMIT), "100mb flag, 100mb inherited, 100mb inherited");
  assertEquals(await call(a, "CONFIG GET maxmemory"), `maxmemory,${100 * 2 ** 20}`);
});

testOn(
  "a change overrides each node's value, even of one that is down, until it is edited",
  ["16mb", "4mb", "8mb"].map((size) => ({ [LIMIT]: size })),
  async (world, a, b, c) => {
    assertStringIncludes(await notices(a), `nodes differ in ${LIMIT}: 16mb at 10.0.0.1:8101; 4mb at`);
    await c.stop();
    await config(a, `set ${LIMIT}=32mb`);
    for (const machine of [c, b, a]) await restart(world, machine);
    assertEquals(await shown(world, LIMIT), "32mb set, 32mb set, 32mb set");
    assert(!(await notices(a)).includes("differ"));
    await restart(world, b, { [LIMIT]: "64mb" });
    await restart(world, c, { [LIMIT]: "" });
    assertEquals(await shown(world, LIMIT), "32mb set, 64mb flag, 32mb set");
  },
);

testOn(
  "changes in transactions, simultaneous ones and those that need a restart reach all nodes",
  [{}, {}, {}],
  async (world, a, b, c) => {
    await call(
      b,
      "MULTI",
      "SET k v",
      "CONFIG SET notify-keyspace-events KA",
      "CONFIG SET maxmemory x",
      "CONFIG SET timeout 900",
      "EXEC",
    );
    await Promise.all([a, b, c].map((machine, i) => call(machine, `CONFIG SET maxmemory-samples ${i + 1}`)));
    await config(a, "set strict_order=true");
    await config(a, "set timeout=10s");
    await restart(world, c);
    assertEquals(await shown(world, "strict_order"), "false set true, false set true, true set");
    assertEquals([c.node!.options.strictOrder, b.node!.timeouts.scale, a.node!.settings.changeOf("maxmemory")], [
      true,
      2,
      undefined,
    ]);
    for (const machine of [a, b, c]) {
      assertEquals(await call(machine, "CONFIG GET notify-* timeout"), "timeout,900,notify-keyspace-events,AK");
      assertEquals(await call(machine, "CONFIG GET maxmemory-samples"), "maxmemory-samples,3");
    }
  },
);

testOn("an invalid change names its cause, and changes nothing", [{ buffer_budget: "64mb" }], async (_, a) => {
  const errors = {
    "set timeout=soon": "expected an integer",
    "set maxmemory=much": "expected a size",
    "set maxmemory-samples=0": "must be between 1",
    "set max_request_bytes=128mb": "buffer_budget",
    "set listen=a:1": "belongs to each node",
    "set hash=md5": "can't be changed",
    "set requirepass=a": "dynomite rotate password",
    "set constructor=1": "unknown option",
    "reset nothing": "no command has set it",
    "get timout": "did you mean timeout?",
  };
  for (const [line, text] of Object.entries(errors)) {
    assertStringIncludes(await a.run(`config ${line}`, 10_000) ?? "", text);
  }
  assertMatch(await call(a, "CONFIG SET maxclients 5 strict_order true"), /needs a restart/);
  assertMatch(await call(a, "CONFIG SET maxclients 5 copy_rate 1"), /expected a size/);
  assertEquals([a.node!.settings.all, a.node!.clients.max], [[], 10_000]);
});

testOn("status warns of unsafe values until its advice is followed", [{ data_store_sync: "off" }, {
  write_consistency: "dc_one",
}, {}], async (_, a) => {
  const { notices: found } = await a.adminClient().getObject("/topology", topologyBody);
  const lines = found.flatMap(({ remedy = "" }) => /^Run dynomite config (.*)\.$/.exec(remedy)?.[1] ?? []);
  assertEquals(lines.length, 2);
  for (const line of lines) await config(a, line);
  assertMatch(await notices(a), /^insecure=true is unsafe: .*$/);
});

testOn("nodes can restart after each step of a change of the secret", [{}, {}, {}], async (world, a, b, c) => {
  await world.until(async () => (await a.status()).length === 0, 60_000);
  const offer = (machine: Machine) => changeSecret(machine.adminClient(), world.secret, NEW_SECRET);
  assertEquals((await offer(c)).lacking?.toSorted(), ["10.0.0.1:8101", "10.0.0.2:8101"]);
  await c.stop();
  assertEquals((await offer(b)).lacking, ["10.0.0.1:8101"]);
  assertEquals(JSON.stringify(a.volume.nodeFile).includes(NEW_SECRET), false);
  await assertRejects(() => offer(a), Error, "no answer from 10.0.0.3");
  await restart(world, c);
  for (const secrets of [[world.secret, NEW_SECRET], [NEW_SECRET, world.secret]]) {
    // One node misses the step.
    world.isolate([c]);
    await a.adminClient().withHeaders(writeRotation("secret", NEW_SECRET, world.secret)).getText("/rotate/secret");
    c.kill();
    world.isolate([]);
    for (const machine of [c, b, a]) await restart(world, machine);
    assertEquals(c.process!.port!.secrets, secrets);
    const toPeers = [c.node!.settings.reported, c.process!.joined!.assignment.options];
    assertEquals(JSON.stringify(toPeers).includes(NEW_SECRET), false);
    assertStringIncludes(await notices(b), "a change of the secret isn't finished");
  }
  assertEquals((await changeSecret(b.adminClient(), NEW_SECRET, NEW_SECRET)).changed.length, 3);
  await restart(world, a);
  await restart(world, b, { secret: NEW_SECRET });
  await assertRejects(() => add(world), Error, "has a different secret");
  assertEquals(await call(await add(world, { secret: NEW_SECRET }), "SET k v"), "OK");
});

testOn("a node with a new name applies the stored parameters", [{}, {}, {}], async (world, a, _, c) => {
  await config(a, "set notify-keyspace-events=KA");
  await c.stop();
  const renamed = Object.assign(world.addMachine(), { volume: c.volume, flags: c.flags });
  await restart(world, renamed);
  assertEquals(await call(renamed, "CONFIG GET notify-*"), "notify-keyspace-events,AK");
});

testOn("config set asks for a unit instead of taking a small number literally", [{}], async (world, a) => {
  for (const line of ["timeout=5", "request_timeout=30", `${LIMIT}=2`, "maxmemory=4096", "client_idle_timeout=300"]) {
    await assertRejects(() => a.run(`config set ${line}`, 10_000), Error, "; expected a unit, as in ");
  }
  assertEquals(await shown(world, "timeout"), "5000 default");
  for (const line of ["timeout=50ms", "timeout=2000", `${LIMIT}=0`, `${LIMIT}=104857600`]) {
    await config(a, `set ${line}`);
  }
  assertEquals([await shown(world, "timeout"), await shown(world, LIMIT)], ["2000 set", "100mb set"]);
});
