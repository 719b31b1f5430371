/** An engine that speaks the line protocol in the simulated network. The test decides what and when it replies. */
import type { Address } from "../../core/system/transport.ts";
import { LineClient } from "./line_client.ts";
import type { MemoryConnection, MemoryListener, MemoryNetwork } from "./memory_transport.ts";

export class LineEngine {
  readonly address: Address;
  /** Lines received on all links. */
  readonly lines: string[] = [];
  readonly links: LineEngineLink[] = [];
  /** Returns the reply to a line, or undefined to send none. */
  answer: (line: string, link: LineEngineLink) => string | undefined = (line) => `re ${line}`;
  #listener: MemoryListener;
  readonly #network: MemoryNetwork;

  constructor(network: MemoryNetwork, address: Address = { kind: "tcp", host: "127.0.0.1", port: 0 }) {
    this.#network = network;
    this.#listener = network.listen(address);
    this.address = this.#listener.address;
    this.#accept();
  }

  /** The newest link. Throws if there is none. */
  get link(): LineEngineLink {
    const link = this.links.at(-1);
    if (link === undefined) throw new Error("the engine has no link");
    return link;
  }

  /** Closes all links and the port. */
  stop(): void {
    this.#listener.close();
    for (const link of this.links) link.connection.close();
  }
  /** Listens again at the same address. */
  restart(): void {
    this.#listener = this.#network.listen(this.address);
    this.#accept();
  }

  async #accept(): Promise<void> {
    const listener = this.#listener;
    try {
      for (;;) this.links.push(new LineEngineLink(await listener.accept() as MemoryConnection, this));
    } catch {
      // The listener is closed.
    }
  }
}

/** The engine's end of a connection. */
export class LineEngineLink extends LineClient {
  readonly engine: LineEngine;

  constructor(connection: MemoryConnection, engine: LineEngine) {
    super(connection);
    this.engine = engine;
  }

  protected override onLine(line: string): void {
    super.onLine(line);
    this.engine.lines.push(line);
    const answer = this.engine.answer(line, this);
    if (answer !== undefined) this.send(answer + "\n");
  }
}
