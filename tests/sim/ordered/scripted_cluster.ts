/**
 * A cluster that a test drives step by step. It uses one replica set, and letters name the nodes:
 *
 *     A B C D E   the replicas of the first datacenter; A is the preferred primary
 *     X Y Z       those of the second one
 *     P Q R       those of the third one
 *     N           a node of the first datacenter without a replica
 *
 * A step takes several nodes as one string: `cut("A", "BC")`. Time passes only in `wait` and the `until` steps.
 */
import type { Consistency } from "../../../core/pipeline/consistency.ts";
import type { Precedence } from "../../../core/pipeline/request.ts";
import type { Message } from "../../../core/replication/messages/messages.ts";
import type { LogReplica } from "../../../core/replication/replica/log_replica.ts";
import { Cluster } from "./cluster.ts";
import type { Command, Data, Reply } from "./data.ts";
import type { DatastoreState, Remains } from "./datastore.ts";
import { MessageText } from "./message_text.ts";
import { BASIC_SETTINGS, type Settings } from "./settings.ts";
import type { FileContent, SyncedFile } from "./synced_file.ts";

export const REPLICA_SET = 0;
const NAMES = ["ABCDE", "XYZ", "PQR"];
/** By then the preferred replicas are the primaries. */
const START_MS = 1000;
const UNTIL_MS_MAX = 10_000;

type Listener = (from: string, to: string, message: Message) => void;

export class ScriptedCluster {
  /** The names of all replicas. */
  readonly replicas: string;
  protected readonly cluster: Cluster;
  readonly #ids = new Map<string, number>();
  readonly #listeners = new Set<Listener>();

  constructor(seed: number, settings: Partial<Settings>) {
    const cluster = this.cluster = new Cluster(seed, { ...BASIC_SETTINGS, ...settings });
    for (const [datacenter, sets] of cluster.replicaSets.entries()) {
      sets[REPLICA_SET]!.replicas.forEach((id, rack) => this.#ids.set(NAMES[datacenter]![rack]!, id));
    }
    this.replicas = [...this.#ids.keys()].join("");
    this.#ids.set("N", cluster.nodesIn(0).at(-1)!);
    for (const id of cluster.ids) cluster.start(id);
    this.wait(START_MS);
    const names = new Map([...this.#ids].map(([name, id]) => [String(id), name]));
    cluster.network.onEvent = (link, packet) => {
      if (packet === undefined || "type" in packet || packet.replicaSet !== REPLICA_SET) return;
      const [from, to] = link.split(" > ").map((id) => names.get(id));
      if (from === undefined || to === undefined) return;
      for (const listener of this.#listeners) listener(from, to, packet.message);
    };
  }

  protected idOf(node: string): number {
    const id = this.#ids.get(node);
    if (id === undefined) throw new Error(`expected one of the nodes ${this.replicas}N, got "${node}"`);
    return id;
  }
  replicaOf(node: string): LogReplica {
    return this.cluster.nodes.get(this.idOf(node))!.replicaOf(REPLICA_SET);
  }
  dataOf(node: string): Data {
    return this.cluster.datastoreOf(this.idOf(node)).storedOf(REPLICA_SET).data;
  }
  /** Prints the messages between these nodes from now on. */
  traceMessages(print: (line: string) => void, nodes = `${this.replicas}N`): void {
    const texts = new MessageText();
    this.#listeners.add((from, to, message) => {
      const text = nodes.includes(from) && nodes.includes(to) ? texts.of(message, from + to) : undefined;
      if (text !== undefined) print(`${from} > ${to}  ${text}`);
    });
  }
  /** `done` gets undefined if the request fails. */
  submit(
    node: string,
    level: Consistency,
    command: Command,
    done: (reply: Reply | undefined) => void,
    precedence?: Precedence,
  ): void {
    const id = this.idOf(node);
    this.cluster.event(id, () => this.cluster.nodes.get(id)!.submit(REPLICA_SET, command, level, done, precedence));
  }

  // ---- Disks, with `syncsInBackground`
  #fileOf(node: string): SyncedFile {
    return this.cluster.datastoreOf(this.idOf(node)).file!;
  }
  /** No background fsync ends until the power fails, or the script is over. */
  stallDisks(nodes: string, isStalled = true): void {
    for (const node of nodes) this.#fileOf(node).isStalled = isStalled;
  }
  losePower(nodes: string): void {
    for (const node of nodes) {
      this.cluster.crash(this.idOf(node), true);
      this.#fileOf(node).reboot();
    }
    this.stallDisks(nodes, false);
  }
  snapshot(node: string): FileContent {
    return this.#fileOf(node).durable;
  }
  /** For a node that is down. */
  restore(node: string, snapshot: FileContent): void {
    this.#fileOf(node).reboot(snapshot);
  }

  // ---- Time
  get now(): number {
    return this.cluster.network.now;
  }
  wait(ms: number): void {
    this.cluster.network.clock.advance(ms);
  }
  /** Stops right after the event that makes the condition true. Throws if none does. */
  until(what: string, isDone: () => boolean): void {
    if (!isDone()) this.cluster.network.clock.advanceTo(this.now + UNTIL_MS_MAX, isDone);
    if (!isDone()) throw new Error(`timed out waiting until ${what}`);
  }
  /** Stops while the next such message is in flight. */
  untilSent(from: string, to: string, type: Message["type"]): void {
    let isSent = false;
    const listener: Listener = (a, b, message) =>
      isSent ||= from.includes(a) && to.includes(b) && message.type === type;
    this.#listeners.add(listener);
    this.until(`${from} sends ${type} to ${to}`, () => isSent);
    this.#listeners.delete(listener);
  }
  untilPrimary(node: string): void {
    this.until(`${node} is a primary`, () => this.replicaOf(node).isPrimary);
  }
  /** The replica holds an election as soon as it misses its primary, without the usual random delay. */
  untilCandidate(node: string): void {
    const { known, election } = this.replicaOf(node);
    this.until(`${node} has no primary`, () => {
      this.cluster.nodes.get(this.idOf(node))!.runningLogs.wake();
      return known.live === undefined;
    });
    election.start();
  }

  // ---- Links
  /** Loses all messages between the two groups. */
  cut(nodes: string, others: string): void {
    this.#changeLinks("cut", nodes, others);
    this.#changeLinks("cut", others, nodes);
  }
  /** Like `cut`, but the others conclude at once that these nodes have died. */
  reject(nodes: string, others: string): void {
    this.#changeLinks("reject", nodes, others);
  }
  heal(nodes: string, others: string): void {
    this.#changeLinks("heal", nodes, others);
    this.#changeLinks("heal", others, nodes);
  }
  /** Delays all messages in one direction, also those in flight. They keep their order. */
  hold(from: string, to: string): void {
    this.#changeLinks("hold", from, to);
  }
  release(from: string, to: string): void {
    this.#changeLinks("release", from, to);
  }
  releaseOne(from: string, to: string): void {
    this.cluster.network.releaseOne(this.idOf(from), this.idOf(to));
  }
  #changeLinks(action: "cut" | "reject" | "heal" | "hold" | "release", from: string, to: string): void {
    for (const a of from) for (const b of to) this.cluster.network[action](this.idOf(a), this.idOf(b));
  }

  // ---- Processes
  kill(nodes: string): void {
    for (const node of nodes) this.cluster.crash(this.idOf(node), false);
  }
  start(nodes: string): void {
    for (const node of nodes) this.cluster.start(this.idOf(node));
  }
  restart(nodes: string): void {
    this.kill(nodes);
    this.start(nodes);
  }
  freeze(node: string): void {
    this.cluster.network.freeze(this.idOf(node));
  }
  thaw(node: string): void {
    this.cluster.network.thaw(this.idOf(node));
  }
  /** The node and its monotonic clock stand still during `meanwhile`. */
  suspend(node: string, meanwhile: () => void): void {
    const resume = this.cluster.suspend(this.idOf(node));
    meanwhile();
    resume();
  }
  /** The logs drop all their entries, as they do when other logs of the node need the memory. */
  dropEntries(nodes: string): void {
    for (const node of nodes) {
      const { log } = this.replicaOf(node);
      log.drop(log.end - log.after);
    }
  }

  // ---- Datastores
  setDatastore(node: string, state: DatastoreState): void {
    const id = this.idOf(node);
    const datastore = this.cluster.datastoreOf(id);
    datastore.state = state;
    this.cluster.event(id, () => datastore.answer());
  }
  restartDatastore(node: string, remains: Remains): void {
    this.cluster.datastoreOf(this.idOf(node)).restart(remains);
    this.setDatastore(node, "ready");
  }

  /** Ends all faults. */
  repair(): void {
    const all = `${this.replicas}N`;
    this.release(all, all);
    this.heal(all, all);
    for (const [node, id] of this.#ids) {
      if (!this.cluster.network.isUp(id)) this.start(node);
      this.thaw(node);
      this.setDatastore(node, "ready");
    }
  }
}
