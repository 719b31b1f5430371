/**
 * The stats port of a machine with several workers. Each worker answers as a node would, and checks the caller's
 * access. The path decides which of them are asked:
 *
 *     statistics      all; their answers are merged (merged_stats.ts)
 *     a check         all; the first that fails it answers
 *     a change        all; a worker that is restarted gets it, too
 *     all others      the first
 *     ?worker=N       that one alone
 */
import type { Clock } from "../system/clock.ts";
import type { Responder } from "./admin_server.ts";
import { mergeClients, MergedMetrics, mergeHistories, mergeInfos } from "./merged_stats.ts";
import { OK, parseInteger, text } from "./responses.ts";
import { type AdminRequest, findRoute, type FoundRoute } from "./router.ts";
import { routes } from "./routes.ts";

/** A request and a response as JSON. All bodies are text. */
export interface PlainRequest extends Omit<AdminRequest, "headers"> {
  readonly headers: [string, string][];
}
/** A request that has changed the workers, with its Unix time in ms. */
export interface AcceptedChange {
  readonly request: PlainRequest;
  readonly at: number;
}
export interface PlainResponse {
  readonly status: number;
  readonly headers: [string, string][];
  readonly body: string;
}

export async function respondPlainly(request: PlainRequest, respond: Responder): Promise<PlainResponse> {
  const response = await respond({ ...request, headers: new Headers(request.headers) });
  return { status: response.status, headers: [...response.headers], body: await response.text() };
}

export interface AskedWorker {
  /** The worker's number, from 1. */
  readonly number: number;
  respond(request: PlainRequest): Promise<PlainResponse>;
}

export interface WorkersPortParts {
  readonly count: number;
  readonly clock: Clock;
  /** All workers have started, and the machine isn't stopping. */
  isServing(): boolean;
  /** The workers that can answer, in the order of their numbers. */
  running(): readonly AskedWorker[];
}

/** A worker that takes longer is left out. */
const ANSWER_MS = 5_000;
/** Changes that one worker carries out for the machine. */
const forOneWorker =
  /^\/(verify|bigkeys|keep_together|homes|drain|reload|setloglevel|loglevel|rotate|config|upgrade|ring\/(remove|replace))/;

const checks = ["/readyz", "/safe_to_stop"];

type Answer = PlainResponse & { readonly number: number };

const jsonMerges: Readonly<Record<string, (bodies: never[]) => unknown>> = {
  "/": mergeInfos,
  "/info": mergeInfos,
  "/history": mergeHistories,
  "/clients": mergeClients,
};

export class WorkersPort {
  /** The state that an operator has set, as a value of the option start_state. */
  operatorState: "normal" | "standby" | "writes_only" | undefined;
  readonly #parts: WorkersPortParts;
  readonly #metrics: MergedMetrics;
  /** The change requests by path and arguments, oldest first. Only valid requests are stored, which bounds the size. */
  readonly #changes = new Map<string, AcceptedChange>();

  constructor(parts: WorkersPortParts) {
    this.#parts = parts;
    this.#metrics = new MergedMetrics(parts.count);
  }

  /** The changes since the start, for a worker that has missed them. */
  get changes(): readonly AcceptedChange[] {
    return [...this.#changes.values()];
  }
  /** Called when a worker has exited: its counters restart at 0. */
  onRestart(number: number): void {
    this.#metrics.onRestart(number);
  }

  readonly respond: Responder = async (received) => {
    const request = { ...received, headers: [...received.headers] };
    const url = URL.parse(request.url);
    const found = url === null ? undefined : routeOf(url);
    const path = found?.route.path ?? "";
    const { count, running, isServing } = this.#parts;
    const wanted = url?.searchParams.get("worker") ?? null;
    if (wanted !== null) {
      const number = parseInteger("worker", wanted, 1, count);
      if (number instanceof Response) return number;
      if (found?.route.changes) return text("worker: expected none, because a change applies to all workers\n", 400);
      const [answer] = await this.#ask(running().filter((worker) => worker.number === number), request);
      return answer === undefined ? text(`worker ${number} doesn't respond\n`, 503) : responseOf(answer);
    }
    if (path === "/healthz" || path === "/ping") return text(OK);
    if (path === "/readyz" && !isServing()) {
      return text("the client port is closed: the node is starting or stopping\n", 503);
    }
    const isChange = found?.route.changes === true && !forOneWorker.test(path);
    const isForAll = isChange || path in jsonMerges || path === "/metrics" || checks.includes(path);
    const asked = isForAll ? running() : running().slice(0, 1);
    const answers = await this.#ask(asked, request, found?.route.answerMs);
    const [first] = answers;
    if (first === undefined) return text("no worker responds: the node is starting, stopping or busy\n", 503);
    if (isChange && answers.some(({ status }) => status === 200)) this.#remember(found!, request, asked);
    const refusal = answers.find(({ status }) => status !== 200);
    if (refusal !== undefined) return responseOf(refusal);
    if (checks.includes(path) || isChange) {
      const silent = asked.find(({ number }) => !answers.some((answer) => answer.number === number));
      if (silent !== undefined) return text(`worker ${silent.number} doesn't respond\n`, 503);
    }
    if (path === "/metrics") return responseOf({ ...first, body: this.#metrics.merge(answers) });
    const merged = jsonMerges[path]?.(answers.map(({ body }) => JSON.parse(body) as never));
    return responseOf(merged === undefined ? first : { ...first, body: `${JSON.stringify(merged, null, 1)}\n` });
  };

  #remember({ route, args }: FoundRoute, request: PlainRequest, asked: readonly AskedWorker[]): void {
    const key = [route.path, ...args].join("/").toLowerCase();
    this.#changes.delete(key);
    this.#changes.set(key, { request, at: this.#parts.clock.wall() });
    const [state] = args;
    if (route.path.startsWith("/state/")) {
      this.operatorState = state === "standby" || state === "writes_only" ? state : "normal";
    }
    // Another worker may have started in the meantime.
    const isNew = ({ number }: AskedWorker) => !asked.some((worker) => worker.number === number);
    void this.#ask(this.#parts.running().filter(isNew), request);
  }

  /** Returns the answers that arrive in time. */
  async #ask(workers: readonly AskedWorker[], request: PlainRequest, answerMs = 0): Promise<Answer[]> {
    const late = Promise.withResolvers<undefined>();
    const cancel = this.#parts.clock.after(answerMs + ANSWER_MS, () => late.resolve(undefined));
    const answers = await Promise.all(
      workers.map(({ number, respond }) =>
        Promise.race([respond(request).then((response) => ({ ...response, number }), () => undefined), late.promise])
      ),
    );
    cancel();
    return answers.filter((answer) => answer !== undefined);
  }
}

/** Returns undefined for an unknown or invalid path; a worker then reports the error. */
function routeOf({ pathname }: URL): FoundRoute | undefined {
  try {
    return findRoute(routes, pathname);
  } catch {
    return undefined;
  }
}

function responseOf({ status, headers, body }: PlainResponse): Response {
  return new Response(body === "" ? null : body, { status, headers });
}
