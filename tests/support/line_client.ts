import { decode, encode } from "../../core/lib/bytes.ts";
import type { MemoryConnection } from "./memory_transport.ts";

/** A client in the simulated network that sends text and records the lines it receives. */
export class LineClient {
  /** Received lines without their ends. */
  readonly lines: string[] = [];
  /** The other side closed the connection, or it broke. */
  ended = false;
  /** The parts of the last, incomplete line. */
  #rest: string[] = [];
  #held: PromiseWithResolvers<void> | undefined;
  #sending: Promise<void> = Promise.resolve();

  constructor(readonly connection: MemoryConnection) {
    this.#read();
  }

  /** Everything received. */
  get received(): string {
    return this.lines.map((line) => line + "\n").join("") + this.#rest.join("");
  }

  /** Resolves when the connection has accepted all of the text. */
  send(text: string): Promise<void> {
    return this.#sending = this.#sending.then(() => this.#write(encode(text))).catch(() => {});
  }

  /** Stops reading until `release`. A pending read still gets its bytes. */
  hold(): void {
    this.#held ??= Promise.withResolvers();
  }
  release(): void {
    this.#held?.resolve();
    this.#held = undefined;
  }

  /** Called for each received line. */
  protected onLine(line: string): void {
    this.lines.push(line);
  }

  async #read(): Promise<void> {
    const buffer = new Uint8Array(64 * 1024);
    try {
      for (;;) {
        await this.#held?.promise;
        const count = await this.connection.read(buffer);
        if (count === null) break;
        const [first, ...others] = decode(buffer, 0, count).split("\n");
        this.#rest.push(first!);
        for (const other of others) {
          this.onLine(this.#rest.join(""));
          this.#rest = [other];
        }
      }
    } catch {
      // The connection broke.
    }
    this.ended = true;
  }

  async #write(bytes: Uint8Array): Promise<void> {
    for (let sent = 0; sent < bytes.length;) sent += await this.connection.write(bytes.subarray(sent));
  }
}
