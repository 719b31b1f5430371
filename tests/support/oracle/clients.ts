/** The oracle's sessions on a simulated network. */
import { assert } from "@std/assert";
import type { Choose } from "../../../protocols/redis/oracle/generators/choose.ts";
import type { Mix } from "../../../protocols/redis/oracle/requests.ts";
import { OracleSession, type Session, type SessionKind } from "../../../protocols/redis/oracle/session.ts";
import { isOfPublisher } from "../audience.ts";
import { RespClient } from "../resp_client.ts";
import type { SimCluster } from "../sim_cluster.ts";
import type { Messages } from "./messages.ts";
import { findOtherKeys } from "./whole_state.ts";
import type { WrongSessions } from "./wrong_session.ts";

const RUNNING_MAX = 30;

export type Kind = SessionKind | "wrong";

export class Clients {
  readonly sessions: Session[] = [];
  #running = 0;

  constructor(
    readonly cluster: SimCluster,
    readonly choose: Choose,
    readonly messages: Messages,
    readonly mix: Mix,
    readonly wrong: WrongSessions,
  ) {}

  get isAnswered(): boolean {
    return this.#running === 0;
  }

  /** Begins sessions at random ones of these nodes, and doesn't wait for replies. Some mixed ones are `wrong`. */
  async begin(count: number, nodes: readonly number[], kind: Kind = "mixed"): Promise<void> {
    const { cluster: { clock }, choose, mix, sessions } = this;
    this.messages.begin(nodes);
    for (let i = 0; i < count && this.#running < RUNNING_MAX; i++) {
      const name = String(sessions.length);
      const isWrong = kind === "wrong" || (kind === "mixed" && choose.onceIn(6));
      await this.run(
        isWrong ? this.wrong.random(name, clock) : new OracleSession(name, choose, mix, clock, kind),
        nodes,
      );
    }
  }
  /** Begins a session at one of these nodes. */
  async run(session: Session, nodes: readonly number[]): Promise<void> {
    const client = await this.#connect(this.choose.of(nodes));
    this.sessions.push(session);
    this.#running++;
    void session.run(client).finally(() => {
      client.close();
      this.#running--;
    });
  }

  async readKeys(nodes: readonly number[], sessions: readonly Session[] = this.sessions): Promise<void> {
    const errors = await this.#await(Promise.all(sessions.map(async (session, i) => {
      using client = await this.#connect(nodes[i % nodes.length]!);
      return await session.readKeys(client);
    })));
    for (const error of errors) assert(error === undefined, `failed to read a key: ${error}`);
  }

  async assertNoOtherKeys(node: number): Promise<void> {
    using client = await this.#connect(node);
    const keys = await this.#await(findOtherKeys(client, this.sessions));
    const others = keys.filter((key) => !isOfPublisher(key.replace(/^0 /, "")));
    assert(others.length === 0, `no client has written these keys: ${others.join(", ")}`);
  }

  /** Advances the clock until `task` has ended. */
  async #await<T>(task: Promise<T>): Promise<T> {
    let isDone = false;
    task.catch(() => {}).then(() => isDone = true);
    await this.cluster.clock.until(() => isDone);
    return await task;
  }

  async #connect(node: number): Promise<RespClient> {
    return new RespClient(await this.cluster.network.connect(this.cluster.nodes[node]!.conf.listen!, 1000), 2048);
  }
}
