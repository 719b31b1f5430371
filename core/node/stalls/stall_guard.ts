/**
 * Keeps a request that has stalled or crashed one node away from the next. Only the stalled node knows which of the
 * requests in flight it is, and only its second thread can still say so:
 *
 *     datastore -> enter() -> shared memory -> watchdog --call--> receive() -> Suspects -> refusalOf() -> datastore
 *     `------------ the stalled node -------------'               `---------- each other node ----------'
 */
import {
  type RequestGuard,
  SLOT,
  type StallReport,
  type Watchdog,
  type WatchdogSettings,
} from "../../contracts/request_guard.ts";
import type { Residency } from "../../contracts/residency.ts";
import { LOCKS_DATABASE } from "../../effects/locks.ts";
import { decodeLatin1, encodeLatin1 } from "../../lib/bytes.ts";
import type { Failure } from "../../pipeline/reply.ts";
import type { Request } from "../../pipeline/request.ts";
import type { EventRecorder } from "../../reports/insight.ts";
import type { SlowLog } from "../../stats/slow_log.ts";
import type { Clock } from "../../system/clock.ts";
import { describeSubject, type Subject, type SubjectProtocol, Subjects, writeWord } from "./subject.ts";
import { type Suspect, type SuspectCluster, Suspects, verbOf } from "./suspects.ts";

/** A server that runs a slow request counts as down after 7 s (storage/server_work.ts). The report must come first. */
export const SERVER_REPORT_MS = 5_000;
const CLIENT_BYTES_MAX = SLOT.subjectOffset - SLOT.clientOffset - 1;

export interface GuardedCluster extends SuspectCluster {
  /** True for exactly one of the nodes that are up, other than `stalled`. It records the events. */
  isRecorder(stalled: string): boolean;
  /** The address of this node's client that waits for a request which passes the test; empty if there is none. */
  findClient(test: (request: Request) => boolean): string;
  /** The same object until it changes. */
  readonly settings: WatchdogSettings;
}

export interface GuardParts {
  readonly protocol: SubjectProtocol;
  readonly clock: Pick<Clock, "now" | "wall">;
  readonly cluster: GuardedCluster;
  readonly events: EventRecorder;
  readonly slowLog: Pick<SlowLog, "thresholdUs" | "addExecution" | "setClient">;
  readonly watchdog: Watchdog;
  readonly homes?: { readonly residency: Residency | undefined };
}

/** A request that a server hasn't answered. */
interface FollowedRequest {
  readonly subject: Subject;
  /** When it was sent, or the server answered the one before it. */
  since: number;
  /** Set once it has been reported. */
  stall?: string;
}

export class StallGuard implements RequestGuard {
  readonly #parts: GuardParts;
  readonly #subjects: Subjects;
  readonly #suspects: Suspects;
  readonly #integers: Int32Array;
  readonly #bytes: Uint8Array;
  /** The client whose address is in the shared memory. */
  #sender = "";
  /** Oldest first. The link to the server limits their number. */
  readonly #followed = new Set<FollowedRequest>();

  constructor(parts: GuardParts) {
    this.#parts = parts;
    this.#subjects = new Subjects(parts.protocol);
    this.#suspects = new Suspects(parts.cluster);
    this.#integers = new Int32Array(parts.watchdog.memory);
    this.#bytes = new Uint8Array(parts.watchdog.memory);
    writeWord("", this.#bytes, SLOT.clientOffset);
  }

  // ---- This node's requests. The watchdog reads the memory only after it has been unchanged for a while, so plain
  // stores are enough.
  enter(request: Request, sender: string): void {
    const integers = this.#integers;
    integers[SLOT.sequence] = (integers[SLOT.sequence]! + 2) | 1;
    if (sender !== this.#sender) writeWord(this.#sender = sender, this.#bytes, SLOT.clientOffset, CLIENT_BYTES_MAX);
    integers[SLOT.end] = request.command.byPrimary === "transaction" || request.database === LOCKS_DATABASE
      ? SLOT.subjectOffset
      : this.#subjects.write(request, this.#bytes, SLOT.subjectOffset);
  }
  step(command: Request): void {
    const integers = this.#integers;
    // Unrelated transactions share SELECT and the records of locks, so those are never blamed.
    const isShared = command.database === LOCKS_DATABASE || (command.keyArg === 0 && !command.mayBeSlow);
    if ((integers[SLOT.sequence]! & 1) === 0 || isShared) return;
    integers[SLOT.end] = this.#subjects.write(command, this.#bytes, SLOT.subjectOffset);
  }
  leave(): void {
    const integers = this.#integers;
    integers[SLOT.sequence] = (integers[SLOT.sequence]! + 1) & ~1;
  }

  follow(request: Request): (isAnswered: boolean) => void {
    const isSlow = ({ command }: Request) => command.mayTakeLong === true || command.scripts === "run";
    const subject = this.#subjects.find(request, isSlow);
    if (subject === undefined) return () => {};
    const followed: FollowedRequest = { subject, since: this.#parts.clock.now() };
    this.#followed.add(followed);
    return (isAnswered) => {
      this.#followed.delete(followed);
      const next = this.#followed.values().next().value;
      if (next !== undefined) next.since = this.#parts.clock.now();
      if (isAnswered && followed.stall !== undefined) this.#report(followed, "ended");
    };
  }
  #report(followed: FollowedRequest, state: StallReport["state"]): void {
    const { clock, watchdog, cluster } = this.#parts;
    const { subject, since } = followed;
    const stall = followed.stall ??= `server ${cluster.settings.address} ${clock.wall()}`;
    const client = state === "ended" ? "" : this.#findClient(subject);
    watchdog.report({ stall, state, isFatal: true, subject, client, ms: Math.round(clock.now() - since) });
  }

  // ---- Other nodes' requests
  /** Returns the request's client, if it is known. */
  receive(report: StallReport): string {
    const known = this.#suspects.find(report.stall);
    const isNew = known === undefined && report.state !== "ended";
    const client = report.client || (isNew ? this.#findClient(report.subject) : known?.report.client ?? "");
    this.#suspects.receive({ ...report, client }, this.#parts.clock.now());
    return client;
  }
  #findClient(subject: Subject): string {
    return this.#parts.cluster.findClient((request) => this.#subjects.has(request, subject));
  }
  refusalOf(request: Request): Failure | undefined {
    return this.#suspects.isEmpty ? undefined : this.#judge(request);
  }
  #judge(request: Request): Failure | undefined {
    return this.#suspects.refusalOf((subject) => this.#subjects.has(request, subject), this.#parts.clock.now());
  }

  /** To be called a few times per second. */
  update(now: number): void {
    const { watchdog, cluster } = this.#parts;
    // The event loop runs, so no request does. One that ended with an exception hasn't left.
    this.leave();
    watchdog.beat(cluster.settings);
    // A server runs requests in order, so the later ones only wait.
    const oldest = this.#followed.values().next().value;
    const isDue = oldest !== undefined && oldest.stall === undefined && now - oldest.since >= SERVER_REPORT_MS;
    if (isDue) this.#report(oldest, "running");
    for (const suspect of this.#suspects.update(now)) {
      if (cluster.isRecorder(suspect.report.address)) this.#record(suspect, now);
    }
  }
  #record({ report, reportedAt }: Suspect, now: number): void {
    const { events, slowLog, clock, homes } = this.#parts;
    const { subject, address, client, ms, state } = report;
    const words = subject.map((word) => encodeLatin1(word));
    const shown = homes?.residency?.redact(words).map((word) => decodeLatin1(word)) ?? subject;
    const text = `refuses ${describeSubject(shown)}, which has ${verbOf(report)} ${address}`;
    events.record("stall", text, client || undefined);
    if (slowLog.thresholdUs === Infinity) return;
    const durationUs = 1000 * (state === "running" ? ms + now - reportedAt : ms);
    slowLog.setClient(slowLog.addExecution(durationUs, words, clock.wall()), client, "");
  }
  close(): void {
    this.leave();
    this.#parts.watchdog.beat(undefined);
  }
}
