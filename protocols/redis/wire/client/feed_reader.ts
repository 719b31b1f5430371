/** Reads a node's feed of committed changes (core/backup/frames.ts). */
import { parse } from "valibot";
import { TransferError, Unavailable } from "../../../../core/backup/errors.ts";
import { type Frame, frameHeader } from "../../../../core/backup/frames.ts";
import type { Connection } from "./connection.ts";
import { elementsOf, textOf } from "./resp.ts";

export class FeedReader implements Disposable {
  readonly #connection: Connection;

  private constructor(connection: Connection) {
    this.#connection = connection;
  }

  /**
   * Takes over the connection. Throws `Unavailable` if a later attempt or another node may succeed, and another
   * `TransferError` if the cluster has no such feed.
   */
  static async open(connection: Connection, cursor: string | undefined): Promise<FeedReader> {
    await connection.expect(["REPLCONF", "frames", "1"]);
    await connection.expect(["PSYNC", cursor ?? "?", "0"]);
    return new FeedReader(connection);
  }

  /** Returns the next frame. Even an idle cluster sends several per second. Throws like `open`. */
  async next(): Promise<Frame> {
    let reply;
    do [reply] = await this.#connection.receive(1); while (!Array.isArray(reply));
    const [text, body] = elementsOf(reply);
    const header = parse(frameHeader, JSON.parse(textOf(text)));
    if (header.type === "unavailable") throw new Unavailable(`${this.#connection.name}: ${header.reason}`);
    if (header.type === "refused") throw new TransferError(header.reason);
    return { ...header, body: body as Uint8Array };
  }
  /** Asks for a snapshot, which ends with `complete` or `abandoned`. Until then, more calls have no effect. */
  requestSnapshot(): void {
    this.#connection.send([["REPLCONF", "snapshot", "1"]]);
  }
  [Symbol.dispose](): void {
    this.#connection.close();
  }
}
