/**
 * MONITOR across nodes. A node with monitors renews a lease at each peer every second, so a peer that restarts or joins
 * is covered, and one whose subscriber has died stops copying requests.
 */
import { decodeLatin1 } from "../../lib/bytes.ts";
import type { RequestGate } from "../../frontend/request_gate.ts";
import type { Logger } from "../../system/logger.ts";
import { addressOf } from "../../system/transport.ts";
import type { Answer, Respond } from "./messages.ts";
import type { SurveyingNode, Surveys } from "./surveys.ts";

const RENEWAL_MS = 1_000;
/** A lease ends after this many calls of `update`, about 10 s. It counts no time in which this node is stalled. */
const LEASE_UPDATES = 40;
/** Lines are collected until the end of the tick, or up to this length. */
const BATCH_LENGTH_MAX = 64 * 1024;

export interface MonitoredNode extends SurveyingNode {
  readonly gate: RequestGate;
  readonly logger: Logger;
}

interface Lease {
  readonly respond: Respond;
  updatesLeft: number;
  hasDroppedLines: boolean;
}

export class RemoteMonitors {
  readonly #node: MonitoredNode;
  readonly #surveys: Surveys;
  readonly #leases = new Map<string, Lease>();
  #renewedAt = -Infinity;
  #lines = "";

  constructor(node: MonitoredNode, surveys: Surveys) {
    this.#node = node;
    this.#surveys = surveys;
  }

  /** Asks the peers for their clients' requests. */
  async renew(): Promise<void> {
    const { gate, clock, logger, topology: { local } } = this.#node;
    this.#renewedAt = clock.now();
    // Several nodes may listen on the same wildcard address.
    const from = `${addressOf(local)} ${local.rack} ${local.tokens[0]}`;
    const { answers } = await this.#surveys.ask(gate.monitoredExtent, { type: "monitor", from });
    const [peer] = answers.entries().find(([, answer]) => answer.hasDroppedLines) ?? [];
    if (peer === undefined || !gate.hasMonitors) return;
    logger.warn("MONITOR clients closed: the link from {peer} is too slow for its requests", {
      category: "clients",
      peer,
    });
    gate.closeMonitors();
  }

  grantLease(from: string, respond: Respond): Answer {
    const hasDroppedLines = this.#leases.get(from)?.hasDroppedLines;
    this.#leases.set(from, { respond, updatesLeft: LEASE_UPDATES, hasDroppedLines: false });
    this.#updateGate();
    return { hasDroppedLines };
  }

  /** To be called four times per second. */
  update(now: number): void {
    if (this.#node.gate.hasMonitors && now - this.#renewedAt >= RENEWAL_MS) void this.renew();
    if (this.#leases.size === 0) return;
    for (const [from, lease] of this.#leases) if (--lease.updatesLeft === 0) this.#leases.delete(from);
    this.#updateGate();
  }

  #updateGate(): void {
    const { gate } = this.#node;
    gate.onMonitored = this.#leases.size > 0 ? this.#collect : undefined;
    gate.update();
  }
  readonly #collect = (line: Uint8Array): void => {
    if (this.#lines === "") queueMicrotask(this.#flush);
    this.#lines += decodeLatin1(line);
    if (this.#lines.length > BATCH_LENGTH_MAX) this.#flush();
  };
  readonly #flush = (): void => {
    const lines = this.#lines;
    if (lines === "") return;
    this.#lines = "";
    for (const lease of this.#leases.values()) lease.hasDroppedLines ||= !lease.respond({ type: "lines", lines });
  };
}
