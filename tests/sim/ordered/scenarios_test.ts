/**
 * Small runs of the log's protocol (docs/internals/log.md) as text, every message a line. The files in
 * scenarios/ are what they must print; messages to a node that can't be reached are there, too.
 * After an intended change, `deno task test tests/sim/ordered/scenarios_test.ts`
 * writes them again if `UPDATE=1` is set; read the difference.
 */
import { assertEquals } from "@std/assert";
import { Consistency, consistencyNames } from "../../../core/consistency.ts";
import { Cluster } from "./cluster.ts";
import { type Command, format } from "./data.ts";
import { MessageText } from "./message_text.ts";
import { type Settings, settingsOf } from "./settings.ts";

const REPLICA_SET = 0;

/** Replicas are A, B and C; those of a second datacenter X, Y and Z. */
class Scenario {
  readonly lines: string[] = [];
  readonly cluster: Cluster;
  readonly #ids = new Map<string, number>();

  constructor(own: Partial<Settings>) {
    const quiet = Object.entries(settingsOf(1)).map(([name, value]) => [name, value === true ? false : value]);
    const settings: Settings = { ...Object.fromEntries(quiet), datacenters: 1, racks: 3, storage: "file", ...own };
    const cluster = this.cluster = new Cluster(1, settings);
    for (const [datacenter, sets] of cluster.replicaSets.entries()) {
      sets[REPLICA_SET]!.replicas.forEach((id, rack) => this.#ids.set(["ABC", "XYZ"][datacenter]![rack]!, id));
    }
    for (const id of cluster.ids) cluster.start(id);
    this.run(1000);
    const names = new Map([...this.#ids].map(([name, id]) => [String(id), name]));
    const texts = new MessageText();
    cluster.network.onEvent = (event, packet) => {
      if (packet === undefined || "type" in packet || packet.replicaSet !== REPLICA_SET) return;
      const [from, to] = event.split(" > ").map((id) => names.get(id));
      const text = from !== undefined && to !== undefined ? texts.of(packet.message, event) : undefined;
      if (text !== undefined) this.lines.push(`${from} > ${to}  ${text}`);
    };
  }

  run(ms: number): void {
    this.cluster.network.runUntil(this.cluster.network.now + ms);
  }
  /** Does something, and lets the nodes react for `ms`. */
  step(title: string, ms: number, act: (id: (name: string) => number) => void): void {
    this.lines.push("", `# ${title}`);
    act((name) => this.#ids.get(name)!);
    this.run(ms);
  }
  send(node: string, level: Consistency, command: Command & { readonly value?: string }, ms = 60): void {
    const words = [command.name, command.key, command.value ?? ""].join(" ").trim();
    this.step(`a client of ${node} sends "${words}" at ${consistencyNames[level]}`, ms, (id) => {
      const submit = () =>
        this.cluster.nodes.get(id(node))!.submit(REPLICA_SET, command, level, (reply) => {
          this.lines.push(`${node} replies ${reply}`);
        });
      this.cluster.event(id(node), submit);
    });
  }
  link(action: "cut" | "heal", one: string, others: string, ms: number): void {
    const what = `${one} and ${[...others].join(", ")}`;
    this.step(action === "cut" ? `the links between ${what} are cut` : `${what} are connected again`, ms, (id) => {
      for (const other of others) {
        this.cluster.network[action](id(one), id(other));
        this.cluster.network[action](id(other), id(one));
      }
    });
  }
  get text(): string {
    const data = [...this.#ids].filter(([, id]) => this.cluster.network.isUp(id))
      .map(([name, id]) => `${name} has ${format(this.cluster.datastoreOf(id).storedOf(REPLICA_SET).data)}`);
    return [...this.lines.slice(1), "", "# in the end", ...data, ""].join("\n");
  }
}

const { One, Quorum } = Consistency;
const incr = { name: "incr", key: "n" } as const;
const scenarios: Readonly<Record<string, readonly [Partial<Settings>, (scenario: Scenario) => void]>> = {
  writes: [{}, (s) => {
    s.send("B", One, incr);
    s.send("B", Quorum, incr);
    s.send("A", Quorum, incr);
    s.send("C", Quorum, { name: "get", key: "n" });
  }],
  takeover: [{}, (s) => {
    s.send("B", Quorum, incr);
    s.step("A is killed", 200, (id) => s.cluster.crash(id("A"), false));
    s.send("C", Quorum, incr);
    s.step("A restarts with its file", 300, (id) => s.cluster.start(id("A")));
  }],
  partition: [{}, (s) => {
    s.link("cut", "A", "BC", 600);
    s.send("A", One, incr);
    s.send("B", One, incr);
    s.link("heal", "A", "BC", 300);
  }],
  datacenters: [{ datacenters: 2, racks: 1 }, (s) => {
    s.link("cut", "A", "X", 0);
    s.send("A", One, { name: "lpush", key: "list", value: "a" });
    s.send("X", One, { name: "lpush", key: "list", value: "x" });
    s.link("heal", "A", "X", 1000);
  }],
};

for (const [name, [settings, play]] of Object.entries(scenarios)) {
  Deno.test(`the scenario "${name}" has the messages of its file`, async () => {
    const scenario = new Scenario(settings);
    play(scenario);
    const file = new URL(`scenarios/${name}.txt`, import.meta.url);
    if (Deno.env.get("UPDATE") === "1") await Deno.writeTextFile(file, scenario.text);
    assertEquals(scenario.text, await Deno.readTextFile(file));
  });
}
