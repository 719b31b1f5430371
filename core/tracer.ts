/**
 * Traces of single requests, in OpenTelemetry's model: one span for the client's request, and a child span for each
 * attempt at a replica. core/telemetry/ exports them. Only sampled requests are traced, so these calls may allocate.
 */
import type { FailureKind } from "./reply.ts";

export interface TracedRequest {
  /** `GET`, `CONFIG GET` */
  readonly command: string;
  /** `redis` or `memcached` */
  readonly protocol: string;
  readonly bytes: number;
  /** `host:port` */
  readonly client: string;
}

/** The replica that an attempt is sent to. */
export interface Hop {
  readonly kind: "engine" | "peer" | "remote_peer";
  /** `host:port`, or the datastore's name. */
  readonly address: string;
  readonly rack: string;
  readonly datacenter: string;
}

/** A good reply, an error reply of the datastore, or no reply. */
export type HopOutcome = "ok" | "error" | keyof typeof FailureKind;

export interface HopTrace {
  /** Called once. `reason` is given unless the outcome is `ok`. */
  end(outcome: HopOutcome, reason?: string): void;
}

export interface RequestTrace {
  /** Starts an attempt. Several can run at a time, and some end after the request. */
  startHop(hop: Hop): HopTrace;
  /** Called once, when the reply was written. `error` is the name of an error reply. */
  end(error: string | undefined): void;
}

export interface Tracer {
  /** False if traces are discarded because no exporter is configured. */
  readonly records: boolean;
  start(request: TracedRequest): RequestTrace;
}
