/** The client connections of a node, with their limits and their usage. */
import type { ClientConnection } from "../net/client_connection.ts";
import { sweepClient } from "../net/connection_sweep.ts";
import type { ClientWatch, NodeOptions, NodeParts } from "./options.ts";
import type { Ports } from "./ports.ts";
import type { ClientCensus, ClientsView, NodeView } from "../frontend/node_view.ts";
import type { OutputLimits } from "../pipeline/output_limits.ts";
import { ClientUsage, type ClientUsageJson } from "../stats/client_usage.ts";
import { clientsWithin } from "../system/descriptor_reserve.ts";

interface ClientsNode extends NodeView {
  readonly options: NodeOptions;
  readonly parts: NodeParts;
  readonly ports: Pick<Ports, "clients" | "listenAddress">;
}

export class Clients implements ClientsView {
  max: number;
  idleMsMax: number;
  outputLimits: OutputLimits;
  census: ClientCensus = censusOf([]);
  readonly usage: ClientUsage;
  readonly #node: ClientsNode;

  constructor(node: ClientsNode) {
    const { options, parts } = this.#node = node;
    this.max = options.clientsMax;
    this.idleMsMax = options.clientIdleMsMax;
    this.outputLimits = options.outputLimits;
    this.usage = new ClientUsage(parts.clock);
  }

  /** The open client connections. The listener still lists a closed connection until its last read has ended. */
  list(): readonly ClientConnection[] {
    return this.#node.ports.clients?.clients.filter(({ isClosed }) => !isClosed) ?? [];
  }
  get count(): number {
    return this.#node.ports.clients?.openCount ?? 0;
  }
  get capacity(): number {
    const { parts, workers } = this.#node;
    return Math.min(this.max, clientsWithin(parts.processInfo.descriptorLimit, workers?.count));
  }
  find(id: number): ClientConnection | undefined {
    return this.#node.ports.clients?.find(id);
  }
  listUsage(): ClientUsageJson[] {
    return this.usage.list(this.list());
  }

  /** Closes the clients that are idle or too slow. To be called a few times per second. */
  sweep(now: number): void {
    const clients = this.list();
    this.census = censusOf(clients);
    for (const client of clients) sweepClient(client, this.#node, now);
  }

  /** Configures the rate limit, the usage accounting and the audit log for client requests. */
  watch({ clientRateLimit, clientIdentity, logAdminCommands }: ClientWatch): void {
    const { gate, parts: { protocol, logger, auditLogger = logger } } = this.#node;
    this.usage.identity = clientIdentity;
    this.usage.rateLimit = clientRateLimit || Infinity;
    gate.limiter = clientRateLimit > 0 ? this.usage : undefined;
    gate.onAdmitted = !logAdminCommands ? undefined : (request, { remote, session }) => {
      const command = session.authenticated ? protocol.describeAdmin?.(request) : undefined;
      if (command === undefined) return;
      const fields = { category: "audit", user: session.userName ?? "default", client: remote, command };
      auditLogger.notice("user {user} at {client} sent {command}", fields);
    };
    gate.update();
  }
}

function censusOf(clients: readonly ClientConnection[]): ClientCensus {
  const census = { inputBytesMax: 0, outputBytesMax: 0, normalBytes: 0, replicaBytes: 0, watching: 0 };
  for (const { inputBytes, outputBytes, queuedBytes, session, watchedKeys } of clients) {
    census.inputBytesMax = Math.max(census.inputBytesMax, inputBytes);
    census.outputBytesMax = Math.max(census.outputBytesMax, outputBytes);
    census[session.isReplica ? "replicaBytes" : "normalBytes"] += inputBytes + outputBytes + queuedBytes;
    if (watchedKeys !== undefined) census.watching++;
  }
  return census;
}
