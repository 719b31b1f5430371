/** What a node asks the other nodes before it runs a script. */
import type { PubSub } from "../pubsub/pubsub.ts";
import { type Replica, SendFlags } from "../contracts/replica.ts";
import { Reply, ReplyKind } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import type { Client } from "../frontend/request_sink.ts";
import type { PeerQuery, SpanningCodec } from "../contracts/spanning.ts";
import { type Clock, within } from "../system/clock.ts";
import type { ClusterView } from "./cluster_view.ts";

/** A node that takes longer is assumed to have no scripts or subscribers, because the script may be holding locks. */
const ANSWER_MS_MAX = 500;
const NO_REPLY = new Reply();

export class PeerQueries {
  readonly #codec: SpanningCodec;
  readonly #clock: Clock;
  /** The clients for whose next request the other nodes have already been asked. */
  readonly #asked = new WeakSet<Client>();

  constructor(codec: SpanningCodec, clock: Clock) {
    this.#codec = codec;
    this.#clock = clock;
  }

  /**
   * Fetches scripts that the request needs, and this node doesn't know, from its peers. Returns true if the request
   * must wait.
   */
  awaitsScripts(
    request: Request,
    client: Client,
    { keyspace, topology, replicas }: ClusterView,
    asksAll: boolean,
  ): boolean {
    if (keyspace === "private" || !client.session.authenticated || this.#asked.delete(client)) {
      return false;
    }
    const queries = this.#codec.askForScripts(request);
    const { replies } = client;
    // An earlier request may still be removing the script from the other nodes.
    if (queries.length === 0 || replies.count > 0) return queries.length > 0;
    this.#asked.add(client);
    const barrier = replies.pushBarrier();
    const near = topology.localRacks.flatMap(({ nodes }) => nodes).map(({ index }) => replicas[index]!);
    const ask = (nodes: readonly Replica[], some: readonly PeerQuery[]) =>
      Promise.all(some.map((query) => this.#ask(query, nodes, query.request)));
    // With homes, a script's EVAL may have run in any datacenter.
    const kept = asksAll ? request.copy() : undefined;
    ask(near, queries)
      .then(() => kept && ask(replicas.filter((replica) => !near.includes(replica)), this.#codec.askForScripts(kept)))
      .then(() => replies.onReply(barrier, NO_REPLY));
    return true;
  }

  /** Counts the subscribers on all nodes that would receive a message. A late node with any counts as one. */
  async countReceivers(message: Request, pubsub: PubSub, { replicas }: ClusterView): Promise<number> {
    let count = pubsub.countReceivers(message.command.publishesTo!, message.arg(1));
    count += replicas.filter((replica) => replica.isLate && replica.concerns!(message)).length;
    const asked = replicas.filter(({ isLate }) => !isLate);
    await this.#ask(this.#codec.askForReceivers(message, (more) => count += more), asked, message);
    return count;
  }

  #ask({ request, take }: PeerQuery, nodes: readonly Replica[], about: Request): Promise<void> {
    const answers = nodes.filter((node) => node.concerns?.(about)).map((node) =>
      new Promise((resolve) => {
        const onReply = (_: number, reply: Reply) => {
          resolve(reply.kind !== ReplyKind.Error && take(reply));
          return true;
        };
        node.send(request, { onReply, onFailure: resolve }, 0, SendFlags.Subscribers);
      })
    );
    if (answers.length === 0) return Promise.resolve();
    return within(Promise.all(answers), ANSWER_MS_MAX, this.#clock);
  }
}
