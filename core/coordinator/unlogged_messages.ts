/**
 * Keeps a publisher's order in a single rack without replication logs. The owner of a script's keys sends its messages,
 * and nothing names them as dependencies. So the client's next message waits until all nodes have sent what they have.
 */
import type { Protocol } from "../frontend/protocol.ts";
import { Reply } from "../pipeline/reply.ts";
import { ChannelKind, type Request } from "../pipeline/request.ts";
import type { Client } from "../frontend/request_sink.ts";
import type { PubSub } from "../pubsub/pubsub.ts";
import type { ClusterView } from "./cluster_view.ts";

const NO_REPLY = new Reply();

export class UnloggedMessages {
  readonly #protocol: Protocol;
  readonly #pubsub: PubSub;
  /** The clients whose last script or transaction may have published without a log. */
  readonly #publishers = new WeakSet<Client>();

  constructor(protocol: Protocol, pubsub: PubSub) {
    this.#protocol = protocol;
    this.#pubsub = pubsub;
  }

  /** To be called before each script and message. Returns true if it must wait for the client's replies. */
  awaitsEarlier(
    request: Request,
    client: Client,
    { logs, hasLogsOnDemand, partitioned, replicas }: ClusterView,
  ): boolean {
    if (logs.length > 0 || !hasLogsOnDemand || !partitioned) return false;
    const { scripts, publishesTo } = request.command;
    const { replies, session } = client;
    if (publishesTo === undefined && (scripts !== "run" || !this.#protocol.pubsub!.mayPublish(request))) return false;
    if (!this.#publishers.has(client)) {
      if (scripts === "run" || session.localOnly) this.#publishers.add(client);
      return false;
    }
    const isHeard = (kind: ChannelKind) => replicas.some((replica) => replica.hasSubscribers?.(kind));
    if (!this.#pubsub.hasSubscribers && !Object.values(ChannelKind).some(isHeard)) return false;
    if (replies.count > 0) return true;
    this.#publishers.delete(client);
    const barrier = replies.pushBarrier();
    this.#pubsub.intake!.drain().then(() => replies.onReply(barrier, NO_REPLY));
    return true;
  }
}
