/** The oracle's publishers, and a subscriber at each node. */
import { assert, assertEquals } from "@std/assert";
import { SeededRandom } from "../../../core/system/random.ts";
import { Client } from "../concurrent_client.ts";
import { ALL_FORMS, Audience, ENABLE_EVENTS } from "../audience.ts";
import type { SimCluster } from "../sim_cluster.ts";

const PUBLISHERS_MAX = 4;
const DELIVERY_MS_MAX = 15_000;

export class Messages {
  readonly #audience: Audience;
  readonly #subscribed = new Set<number>();
  /** The nodes that have disconnected their subscriber while they were running. */
  readonly #disconnecting: number[] = [];
  #publishers = 0;

  /** The simulated server runs no scripts, and passes on no events. */
  constructor(readonly cluster: SimCluster, seed: number) {
    this.#audience = new Audience(
      new SeededRandom(seed),
      cluster.servers.length > 0 ? ["plain", "transaction"] : ALL_FORMS,
    );
  }

  async start(): Promise<void> {
    if (this.#audience.forms.includes("event")) assertEquals(await this.cluster.call(0, ...ENABLE_EVENTS), "OK");
  }
  get isAnswered(): boolean {
    return this.#publishers === 0;
  }
  /** Begins a publisher at one of these nodes, and replaces their subscribers that are gone. */
  begin(nodes: readonly number[]): void {
    for (const node of nodes) if (!this.#subscribed.has(node)) void this.#subscribe(node);
    if (this.#publishers < PUBLISHERS_MAX) void this.#publish(nodes[this.#audience.random.below(nodes.length)]!);
  }
  async #subscribe(node: number): Promise<void> {
    const { running } = this.cluster.nodes[node]!;
    this.#subscribed.add(node);
    using client = await this.#connect(node);
    if (client !== undefined) await this.#audience.subscribe(`node ${node}`, client);
    this.#subscribed.delete(node);
    if (running.node.ports.serving && this.#warnings.length > 0) this.#disconnecting.push(node);
  }
  get #warnings(): readonly string[] {
    return this.cluster.logger.lines.filter((line) => line.includes("disconnected the subscribers"));
  }
  async #publish(node: number): Promise<void> {
    this.#publishers++;
    using client = await this.#connect(node);
    for (let round = 0; client !== undefined && round < 3; round++) {
      const reply = await this.#audience.publish(`node ${node}`, client, 1 + this.#audience.random.below(3));
      if (reply === undefined) break;
    }
    this.#publishers--;
  }
  #connect(node: number): Promise<Client | undefined> {
    const { network, clock, nodes } = this.cluster;
    return Client.open(network, clock, nodes[node]!.conf.listen!);
  }

  /**
   * No fault of the oracle lasts long enough to justify a disconnection. Only a `stranded` node may have to disconnect
   * its subscribers, because a message for it can have died with its publisher.
   */
  async check(node: number, stranded: ReadonlySet<number>): Promise<void> {
    const [audience, { clock }] = [this.#audience, this.cluster];
    await clock.until(() => this.isAnswered);
    for (const end = clock.now() + DELIVERY_MS_MAX; audience.findMissing() !== undefined; await clock.run(50)) {
      assert(clock.now() < end, audience.findMissing());
    }
    using reader = await this.#connect(node);
    let isRead = false;
    const violation = audience.findViolation(reader!).finally(() => isRead = true);
    await clock.until(() => isRead);
    assert(await violation === undefined, await violation);
    const areExcused = this.#disconnecting.every((node) => stranded.has(node)) &&
      this.#warnings.every((line) => line.endsWith("a message hasn't reached this node"));
    assert(this.#disconnecting.length === 0 || areExcused, `node ${this.#disconnecting}: ${this.#warnings}`);
    assert(audience.subscribers.some(({ texts }) => texts.length > 0), "no message has arrived");
  }
}
