/** What a node asks the other nodes before it runs a script. */
import type { PubSub } from "../pubsub/pubsub.ts";
import { type Replica, SendFlags } from "../replica.ts";
import { Reply, ReplyKind } from "../reply.ts";
import type { Request } from "../request.ts";
import type { Client } from "../request_sink.ts";
import type { PeerQuestion, SpanningCodec } from "../spanning.ts";
import { type Clock, within } from "../system/clock.ts";
import type { ClusterView } from "./cluster_view.ts";

/** A node that takes longer counts as one without scripts and subscribers. The script may hold locks meanwhile. */
const ANSWER_MS_MAX = 500;
const NO_REPLY = new Reply();

export class PeerQuestions {
  readonly #codec: SpanningCodec;
  readonly #clock: Clock;
  /** The other nodes were asked for the next request of these clients. */
  readonly #asked = new WeakSet<Client>();

  constructor(codec: SpanningCodec, clock: Clock) {
    this.#codec = codec;
    this.#clock = clock;
  }

  /** See `RequestSink.awaitsScripts`. */
  awaitsScripts(request: Request, client: Client, { partitioned, keyspace, topology, replicas }: ClusterView): boolean {
    if (!partitioned || keyspace === "private" || !client.session.authenticated || this.#asked.delete(client)) {
      return false;
    }
    const questions = this.#codec.askForScripts(request);
    const { replies } = client;
    // An earlier request may still be removing the script from the other nodes.
    if (questions.length === 0 || replies.count > 0) return questions.length > 0;
    this.#asked.add(client);
    const barrier = replies.pushBarrier();
    const near = topology.localRacks.flatMap(({ nodes }) => nodes).map(({ index }) => replicas[index]!);
    Promise.all(questions.map((question) => this.#ask(question, near, question.request)))
      .then(() => replies.onReply(barrier, NO_REPLY));
    return true;
  }

  /** See `SpanContext.countReceivers`. */
  async countReceivers(message: Request, pubsub: PubSub, { replicas }: ClusterView): Promise<number> {
    let count = pubsub.countReceivers(message.command.publishesTo!, message.arg(1));
    await this.#ask(this.#codec.askForReceivers(message, (more) => count += more), replicas, message);
    return count;
  }

  #ask({ request, take }: PeerQuestion, nodes: readonly Replica[], about: Request): Promise<void> {
    const answers = nodes.filter((node) => node.concerns?.(about)).map((node) =>
      new Promise((resolve) => {
        const onReply = (_: number, reply: Reply) => {
          resolve(reply.kind !== ReplyKind.Error && take(reply));
          return true;
        };
        node.send(request, { onReply, onFailure: resolve }, 0, SendFlags.Subscribers);
      })
    );
    return within(Promise.all(answers), ANSWER_MS_MAX, this.#clock);
  }
}
