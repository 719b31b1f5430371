/** The oracle's sessions on a simulated network. */
import { assert } from "@std/assert";
import type { Choose } from "../../../protocols/redis/oracle/generators/choose.ts";
import type { Mix } from "../../../protocols/redis/oracle/requests.ts";
import { OracleSession, type SessionKind } from "../../../protocols/redis/oracle/session.ts";
import { RespClient } from "../resp_client.ts";
import type { SimCluster } from "../sim_cluster.ts";
import type { Messages } from "./messages.ts";

const RUNNING_MAX = 30;

export class Clients {
  readonly sessions: OracleSession[] = [];
  #running = 0;

  constructor(readonly cluster: SimCluster, readonly choose: Choose, readonly messages: Messages, readonly mix: Mix) {}

  get isAnswered(): boolean {
    return this.#running === 0;
  }

  /** Begins sessions at random ones of these nodes, and doesn't wait for replies. */
  async begin(count: number, nodes: readonly number[], kind?: SessionKind): Promise<void> {
    const { cluster, choose, mix, sessions } = this;
    this.messages.begin(nodes);
    for (let i = 0; i < count && this.#running < RUNNING_MAX; i++) {
      const client = await this.#connect(choose.of(nodes));
      const session = new OracleSession(String(sessions.length), choose, mix, cluster.clock, kind);
      sessions.push(session);
      this.#running++;
      void session.run(client).finally(() => {
        client.close();
        this.#running--;
      });
    }
  }

  async readKeys(nodes: readonly number[]): Promise<void> {
    let isDone = false;
    const reading = Promise.all(this.sessions.map(async (session, i) => {
      using client = await this.#connect(nodes[i % nodes.length]!);
      return await session.readKeys(client);
    })).finally(() => isDone = true);
    await this.cluster.clock.until(() => isDone);
    for (const error of await reading) assert(error === undefined, `failed to read a key: ${error}`);
  }

  async #connect(node: number): Promise<RespClient> {
    return new RespClient(await this.cluster.network.connect(this.cluster.nodes[node]!.conf.listen!, 1000), 2048);
  }
}
