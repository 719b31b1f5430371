/** Clients of a simulated cluster whose writes can be counted afterwards, so that a lost or repeated one shows. */
import { assert, assertEquals } from "@std/assert";
import { show, type SimClient, type SimCluster } from "./sim_cluster.ts";

const COUNTERS = 8;
const PAUSE_MS = 40;

/** Each client increments the counters that all share, and appends the number of each round to its own list. */
export class CountedWrites {
  readonly #cluster: SimCluster;
  /** The acknowledged rounds of each client that has ended. */
  readonly #rounds: number[] = [];
  #running: { readonly client: SimClient; sent: number; readonly stop: () => void }[] = [];

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /** Adds a client at each of these nodes. */
  async start(nodes: readonly number[], pauseMs = PAUSE_MS): Promise<void> {
    for (const node of nodes) {
      const client = await this.#cluster.connect(node);
      const list = `list${this.#rounds.length + this.#running.length}`;
      const stop = this.#cluster.clock.every(pauseMs, () => {
        if (client.arrived.length < 2 * writer.sent) return;
        client.send([["INCR", `counter${writer.sent % COUNTERS}`], ["RPUSH", list, writer.sent++]]);
      });
      const writer = { client, sent: 0, stop };
      this.#running.push(writer);
    }
  }
  /** Waits for the last replies, and asserts that no write has failed. */
  async stop(): Promise<void> {
    const running = this.#running.splice(0);
    for (const { stop } of running) stop();
    await this.#cluster.clock.until(() => running.every(({ client, sent }) => client.arrived.length === 2 * sent));
    for (const { client, sent } of running) {
      client.close();
      assertEquals(client.arrived.map(show).filter((reply) => !/^\d+$/.test(reply)), []);
      // The reply to RPUSH is the length of the list.
      const lengths = client.arrived.filter((_, i) => i % 2 === 1).map(show);
      assertEquals(lengths, lengths.map((_, i) => String(i + 1)));
      assert(sent > 0);
      this.#rounds.push(sent);
    }
    await this.#cluster.clock.run(500);
  }

  /** Asserts that each key is on `copies` nodes, with exactly the writes of the clients that have stopped. */
  async check(copies: number): Promise<void> {
    const expect = async (expected: string, absent: string, ...command: string[]) => {
      const found = (await this.#cluster.engines(...command)).filter((reply) => reply !== absent);
      assertEquals(found, Array(copies).fill(expected), command.join(" "));
    };
    for (let counter = 0; counter < COUNTERS; counter++) {
      const count = this.#rounds.reduce((sum, rounds) => sum + Math.ceil((rounds - counter) / COUNTERS), 0);
      await expect(String(count), "nil", "GET", `counter${counter}`);
    }
    for (const [i, rounds] of this.#rounds.entries()) {
      await expect(`[${[...Array(rounds).keys()].join(" ")}]`, "[]", "LRANGE", `list${i}`, "0", "-1");
    }
  }
}
