/**
 * Exports traces with OpenTelemetry. The exporter is part of Deno
 * (https://docs.deno.com/runtime/fundamentals/open_telemetry/): with `OTEL_DENO=true` it sends the spans made through
 * `@opentelemetry/api` to `OTEL_EXPORTER_OTLP_ENDPOINT`; otherwise these calls do nothing. Attributes follow
 * OpenTelemetry's semantic conventions; those without one are named `dynomite.*`.
 *
 * Deno's provider implements version 1.9 of the API, and later versions of the package reject it.
 */
import {
  type Attributes,
  type Context,
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  SpanStatusCode,
  trace,
  type Tracer as OpenTelemetryTracer,
} from "@opentelemetry/api";
import type { Hop, HopOutcome, HopTrace, RequestTrace, TracedRequest, Tracer } from "../tracer.ts";

/** Attributes of the node. */
export interface TelemetryResource {
  readonly version: string;
  readonly rack: string;
  readonly datacenter: string;
}

export function openTelemetry({ version, rack, datacenter }: TelemetryResource): Tracer {
  const tracer = trace.getTracer("dynomite", version);
  return {
    get records() {
      // A span that never ends is never exported.
      return tracer.startSpan("probe", { root: true }).isRecording();
    },
    start: (request) =>
      new OpenTelemetryTrace(tracer, request, { "dynomite.rack": rack, "dynomite.datacenter": datacenter }),
  };
}

class OpenTelemetryTrace implements RequestTrace {
  readonly #tracer: OpenTelemetryTracer;
  readonly #span: Span;
  readonly #context: Context;
  readonly #protocol: string;

  constructor(tracer: OpenTelemetryTracer, { command, protocol, bytes, client }: TracedRequest, resource: Attributes) {
    this.#tracer = tracer;
    this.#protocol = protocol;
    const attributes = {
      "db.system.name": protocol,
      "db.operation.name": command,
      "dynomite.request.bytes": bytes,
      ...addressOf("client", client),
      ...resource,
    };
    this.#span = tracer.startSpan(command, { kind: SpanKind.SERVER, root: true, attributes });
    this.#context = trace.setSpan(ROOT_CONTEXT, this.#span);
  }

  startHop({ kind, address, rack, datacenter }: Hop): HopTrace {
    const attributes = {
      "db.system.name": this.#protocol,
      "dynomite.hop": kind,
      "dynomite.rack": rack,
      "dynomite.datacenter": datacenter,
      ...addressOf("server", address),
    };
    const span = this.#tracer.startSpan(kind, { kind: SpanKind.CLIENT, attributes }, this.#context);
    return { end: (outcome, reason) => endHop(span, outcome, reason) };
  }

  end(error: string | undefined): void {
    if (error !== undefined) {
      this.#span.setAttribute("error.type", error);
      this.#span.setStatus({ code: SpanStatusCode.ERROR, message: error });
    }
    this.#span.end();
  }
}

function endHop(span: Span, outcome: HopOutcome, reason: string | undefined): void {
  span.setAttribute("dynomite.outcome", outcome);
  if (outcome !== "ok") span.setStatus({ code: SpanStatusCode.ERROR, message: reason ?? outcome });
  span.end();
}

/** `client.address` and `client.port`; the latter only if the text has a port. */
function addressOf(side: "client" | "server", text: string): Attributes {
  const [, host, port] = /^(.+):(\d+)$/.exec(text) ?? [];
  return host === undefined
    ? { [`${side}.address`]: text }
    : { [`${side}.address`]: host, [`${side}.port`]: Number(port) };
}
