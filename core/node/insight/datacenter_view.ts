/** Lets any node show the slow log, the hot keys and the requests of its whole datacenter. */
import type { Protocol } from "../../frontend/protocol.ts";
import { decodeLatin1, encodeLatin1 } from "../../lib/bytes.ts";
import type { DatacenterInsight, Extent, MergedSlowLog } from "../../reports/insight.ts";
import { type HotKeys, mergeHotKeys } from "../../stats/hot_keys.ts";
import type { SlowEntry } from "../../stats/slow_log.ts";
import { addressOf } from "../../system/transport.ts";
import type { EventLog } from "../event_log.ts";
import type { Repairs } from "../repairs.ts";
import type { Timekeeper } from "../time/timekeeper.ts";
import { type Answer, type Question, readMessage, type Respond, writeMessage } from "./messages.ts";
import { type MonitoredNode, RemoteMonitors } from "./remote_monitors.ts";
import { SlowCommands, type TimedNode } from "./slow_commands.ts";
import { Stalls } from "./stalls.ts";
import { type Survey, Surveys } from "./surveys.ts";

/** A node answers with its newest entries up to about this size. */
const SLOW_LOG_LENGTH_MAX = 600 * 1024;
const SLOW_ENTRIES_MAX = 4096;

interface ViewingNode extends MonitoredNode, TimedNode {
  readonly parts: { readonly protocol: Protocol };
  readonly metrics: TimedNode["metrics"] & { readonly hotKeys: HotKeys };
  readonly eventLog: EventLog;
  readonly repairs: Pick<Repairs, "answer">;
  readonly time: Pick<Timekeeper, "answer" | "receive">;
}

export class DatacenterView implements DatacenterInsight {
  /** Undefined if the protocol's commands aren't timed. */
  readonly slowCommands: SlowCommands | undefined;
  readonly #node: ViewingNode;
  readonly #surveys: Surveys;
  readonly #monitors: RemoteMonitors;
  readonly #stalls: Stalls;

  constructor(node: ViewingNode) {
    this.#node = node;
    this.#surveys = new Surveys(node);
    this.#monitors = new RemoteMonitors(node, this.#surveys);
    this.#stalls = new Stalls(node.eventLog);
    const codec = node.parts.protocol.slowLog;
    this.slowCommands = codec && new SlowCommands(node, codec, this.#surveys, this.#stalls);
    node.metrics.slowLog.onSlowReply = this.slowCommands?.onSlowReply.bind(this.slowCommands);
  }

  /** To be called four times per second. */
  update(now: number): void {
    this.slowCommands?.update();
    this.#stalls.update(now, this.#node.clock);
    this.#monitors.update(now);
  }
  close(): void {
    this.#surveys.close();
  }

  async readSlowLog(extent: Extent, count: number, resets = false): Promise<MergedSlowLog> {
    const [own, { answers, missing }] = await Promise.all([
      this.#readOwnSlowLog(count, resets),
      this.#surveys.ask(extent, { type: "slow log", count: Math.min(count, SLOW_ENTRIES_MAX), resets }),
    ]);
    const entries = own.entries.map((entry) => ({ ...entry, node: addressOf(this.#node.topology.local) }));
    let { length } = own;
    for (const [node, { slowLog }] of answers) {
      for (const entry of slowLog?.entries ?? []) entries.push({ ...entry, args: entry.args.map(encodeLatin1), node });
      length += slowLog?.length ?? 0;
    }
    return { entries: entries.sort((a, b) => b.time - a.time).slice(0, count), length, missing };
  }
  async #readOwnSlowLog(count: number, resets: boolean): Promise<{ entries: SlowEntry[]; length: number }> {
    const { slowLog } = this.#node.metrics;
    const refreshed = this.slowCommands?.refresh();
    // Without a server, the log is read before the client's next request runs.
    if (refreshed !== undefined) await refreshed;
    if (resets) slowLog.reset();
    return { entries: slowLog.newest(count), length: slowLog.length };
  }

  async readHotKeys(extent: Extent): ReturnType<DatacenterInsight["readHotKeys"]> {
    const { answers, missing } = await this.#surveys.ask(extent, { type: "hot keys" });
    const lists = [this.#node.metrics.hotKeys.list(), ...[...answers.values()].flatMap(({ hotKeys }) => hotKeys ?? [])];
    return { ...mergeHotKeys(lists), missing_nodes: missing };
  }

  ask(addresses: readonly string[], question: Question): Promise<Survey> {
    return this.#surveys.askNodes(addresses, question);
  }

  startMonitoring(): Promise<void> {
    return this.#monitors.renew();
  }

  /** Handles `bytes[start, end)` from a peer's connection to this node. `send` writes to that connection. */
  receive(bytes: Uint8Array, start: number, end: number, send: (payload: Uint8Array) => boolean): void {
    const message = readMessage(bytes, start, end);
    if (message?.type === "slow replies") this.slowCommands?.receive(message.replies);
    else if (message?.type === "events") this.#node.eventLog.receive(message.events);
    else if (message?.type === "time?") send(writeMessage(this.#node.time.answer(message)));
    else if (message?.type === "question") {
      const respond: Respond = (response) => send(writeMessage(response));
      void this.#answer(message.question, respond).then((answer) =>
        respond({ type: "answer", id: message.id, answer })
      );
    }
  }
  async #answer(question: Question, respond: Respond): Promise<Answer> {
    if (question.type === "hold" || question.type === "keys") return await this.#node.repairs.answer(question);
    if (question.type === "monitor") return this.#monitors.grantLease(question.from, respond);
    if (question.type === "hot keys") return { hotKeys: this.#node.metrics.hotKeys.list() };
    const { entries, length } = await this.#readOwnSlowLog(question.count, question.resets);
    const texts = entries.map((entry) => ({ ...entry, args: entry.args.map((arg) => decodeLatin1(arg)) }));
    let room = SLOW_LOG_LENGTH_MAX;
    return { slowLog: { length, entries: texts.filter((entry) => (room -= JSON.stringify(entry).length) >= 0) } };
  }

  /** Handles `bytes[start, end)` from this node's link to the peer at `host:port`. */
  receiveResponse(bytes: Uint8Array, start: number, end: number, peer: string): void {
    const { gate, workers } = this.#node;
    const message = readMessage(bytes, start, end);
    if (message?.type === "answer") this.#surveys.onAnswer(message.id, message.answer);
    else if (message?.type === "time") this.#node.time.receive(peer, message);
    else if (message?.type === "lines") gate.show(encodeLatin1(message.lines), workers?.has(peer) !== true);
  }
}
