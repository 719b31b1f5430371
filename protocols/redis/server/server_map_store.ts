/** The cluster map in a Redis server: a field of the journal (journal_codec.ts). */
import { crc32 } from "node:zlib";
import type { MapStore } from "../../../core/effects/map_store.ts";
import { NO_BYTES } from "../../../core/lib/bytes.ts";
import { ReplyKind } from "../../../core/pipeline/reply.ts";
import type { ServerHost } from "../../../core/storage/tcp_datastore.ts";
import type { Logger } from "../../../core/system/logger.ts";
import { integerOf, ReplyCursor } from "../wire/reply_cursor.ts";
import type { RedisJournalCodec } from "./journal_codec.ts";
import { isRefusal, reasonOf } from "./server_rights.ts";
import { readStopNote, runIdOf, type StopNote } from "./stop_note.ts";

export interface ServerMapParts extends Pick<ServerHost, "ask"> {
  readonly codec: RedisJournalCodec;
  readonly logger: Logger;
  /** Address of the server, for the node log. */
  readonly datastore: string;
  /** The journal's database; undefined with `datastore_database`, where all other databases belong to others. */
  readonly reservedDatabase: number | undefined;
}

export class ServerMapStore implements MapStore {
  admits = (_map: Uint8Array): Promise<boolean> => Promise.resolve(true);
  isDurable = false;
  isEvictable = false;
  readonly #parts: ServerMapParts;
  #hasWarned = false;
  /** The checksum of the map that the node found first, or wrote last. */
  #checksum: number | undefined;
  #isConfirmed = false;

  constructor(parts: ServerMapParts) {
    this.#parts = parts;
  }

  async read(isBrief = false): Promise<Uint8Array | undefined> {
    const { ask, codec } = this.#parts;
    const reply = await ask(codec.readMapRequest, isBrief);
    if (reply === undefined) return undefined;
    // A server that forbids the script, or lacks the database, has no map.
    this.isEvictable ||= isRefusal(reply);
    if (reply.kind === ReplyKind.Error) return isRefusal(reply) ? NO_BYTES : undefined;
    const map = new ReplyCursor().begin(reply).value;
    if (!isBrief && this.#checksum === undefined) this.found(map, map.length > 0 ? await this.#readNote() : undefined);
    return map;
  }
  async #readNote(): Promise<StopNote | undefined> {
    const { ask, codec } = this.#parts;
    const [link, info] = [await ask(codec.readNoteRequest), await ask(codec.runIdRequest)];
    return link?.kind === ReplyKind.Value && info
      ? readStopNote(new ReplyCursor().begin(link).value, runIdOf(info))
      : undefined;
  }
  /** Records the first map found in the server. Call it before the map is passed to the node. */
  found(map: Uint8Array, note: StopNote | undefined): void {
    if (this.#checksum !== undefined) return;
    this.#checksum = crc32(map);
    this.isDurable = note?.map === this.#checksum;
  }
  /** The map's checksum for the shutdown note; undefined unless the map is known to have the node's last vote. */
  get confirmedChecksum(): number | undefined {
    return this.#isConfirmed || this.isDurable ? this.#checksum : undefined;
  }
  async write(map: Uint8Array): Promise<boolean> {
    const { ask, codec, logger, datastore } = this.#parts;
    this.#checksum = crc32(map);
    const reply = await ask(codec.writeMapRequest(map));
    if (reply === undefined || !isRefusal(reply)) return reply !== undefined && reply.kind !== ReplyKind.Error;
    // The node then behaves like a node whose data is only in memory.
    if (this.#hasWarned) return true;
    this.#hasWarned = true;
    logger.warn(
      "datastore {datastore} can't store the cluster map: {reason}. After a restart, this node knows only its " +
        "configuration, and doesn't notice data of another cluster",
      { datastore, reason: reasonOf(reply) },
    );
    return true;
  }
  async warnOfHiddenKeys(): Promise<void> {
    const { ask, codec, logger, datastore, reservedDatabase: database } = this.#parts;
    const reply = database === undefined ? undefined : await ask(codec.otherKeysRequest);
    if (reply?.kind !== ReplyKind.Value || integerOf(reply) !== 1) return;
    logger.warn(
      "datastore {datastore} has keys in database {database}, which this node reserves for its journal. Clients " +
        "can't reach them, and they aren't replicated or backed up. Write them to another database through a " +
        "node, and then delete them in the datastore. Leave the keys named dynomite:* as they are",
      { datastore, database: database! },
    );
  }
  confirmVote(): void {
    this.#isConfirmed = true;
  }
  async erase(): Promise<boolean> {
    const { ask, codec } = this.#parts;
    const reply = await ask(codec.eraseRequest);
    return reply !== undefined && reply.kind !== ReplyKind.Error;
  }
}
