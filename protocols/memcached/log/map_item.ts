/** The cluster map in a Memcached server. */
import type { MapStore } from "../../../core/effects/map_store.ts";
import { NO_BYTES } from "../../../core/lib/bytes.ts";
import type { ServerHost } from "../../../core/storage/tcp_datastore.ts";
import { RequestReader } from "./commands.ts";
import { JOURNAL_KEY, MAP_KEY, readRequest, valueOf, writeRequest } from "./own_items.ts";
import type { ServerLink } from "./server_link.ts";

export class MapItem implements MapStore {
  admits = (_map: Uint8Array): Promise<boolean> => Promise.resolve(true);
  readonly isDurable = false;
  readonly isEvictable = true;
  /** False until the cluster version allows the item, or the server is found to have it. */
  isStored = false;
  readonly #host: Pick<ServerHost, "ask">;
  readonly #link: ServerLink;
  readonly #onErase: () => void;
  readonly #requests = new RequestReader();
  /** The map that the node found first, or wrote last. */
  #map: Uint8Array | undefined;

  constructor(host: Pick<ServerHost, "ask">, link: ServerLink, onErase: () => void) {
    this.#onErase = onErase;
    this.#host = host;
    this.#link = link;
  }

  async read(): Promise<Uint8Array | undefined> {
    const map = await this.#ask(readRequest(MAP_KEY));
    if (map === undefined || map.length === 0) return map;
    this.isStored = true;
    this.#map ??= map;
    return map;
  }
  /** A server that has no room for the map counts as having evicted it. */
  async write(map: Uint8Array): Promise<boolean> {
    this.#map = map;
    return !this.isStored || await this.#ask(writeRequest(MAP_KEY, map)) !== undefined;
  }
  confirmVote(): void {}
  async erase(): Promise<boolean> {
    this.#onErase();
    return await this.#ask(writeRequest(JOURNAL_KEY, NO_BYTES)) !== undefined && await this.write(NO_BYTES);
  }
  /** Adds the item if the server has evicted or flushed it, and otherwise marks it as recently used. */
  renew(): void {
    if (this.isStored && this.#map?.length) this.#link.send(writeRequest(MAP_KEY, this.#map, "add"));
  }

  /** Returns the value in the reply; undefined after a failure. */
  async #ask(bytes: Uint8Array): Promise<Uint8Array | undefined> {
    // This link keeps writes in order with `renew`, but only a node with logs opens it.
    if (this.#link.up) {
      return new Promise((resolve) => this.#link.send(bytes, (reply) => resolve(reply && valueOf(reply))));
    }
    const reply = await this.#host.ask(this.#requests.first({ bytes, start: 0, end: bytes.length }).copy());
    return reply && valueOf(reply);
  }
}
