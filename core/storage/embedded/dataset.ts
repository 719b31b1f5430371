import type { Clock } from "../../system/clock.ts";
import type { Random } from "../../system/random.ts";
import { Arrays } from "./data_types/arrays.ts";
import type { ConsumerGroups } from "./data_types/consumer_groups.ts";
import { Encodings } from "./data_types/encodings.ts";
import { Hashes } from "./data_types/hashes.ts";
import { Lists } from "./data_types/lists.ts";
import { SetAlgebra } from "./data_types/set_algebra.ts";
import { Sets } from "./data_types/sets.ts";
import { SortedSetAlgebra } from "./data_types/sorted_set_algebra.ts";
import { SortedSets } from "./data_types/sorted_sets.ts";
import { Streams } from "./data_types/streams.ts";
import { Strings } from "./data_types/strings.ts";
import type { Expiry } from "./expiry.ts";
import { BulkRemoval } from "./keys/bulk_removal.ts";
import type { KeyIndex } from "./keys/key_index.ts";
import { KeyListing } from "./keys/key_listing.ts";
import { KeyMoves } from "./keys/key_moves.ts";
import { Keyspace, type KeyspaceParts } from "./keyspace.ts";
import type { Arena } from "./memory/arena.ts";
import { KeyType } from "./schema.ts";
import type { EngineSettings } from "./settings.ts";

/** What a database needs of its engine. */
export interface DatasetParts {
  readonly arena: Arena;
  readonly parts: KeyspaceParts;
  readonly expiry: Expiry;
  readonly clock: Clock;
  readonly random: Random;
  readonly settings: EngineSettings;
}

/** The keys of one database, and the data types stored in it. */
export class Dataset {
  /** The number by which clients select it. */
  readonly number: number;
  readonly clock: Clock;
  /** The clock by which keys expire. */
  readonly expiry: Expiry;
  readonly random: Random;
  readonly keyspace: Keyspace;
  readonly index: KeyIndex;
  readonly listing: KeyListing;
  readonly removal: BulkRemoval;
  readonly moves: KeyMoves;
  readonly strings: Strings;
  readonly hashes: Hashes;
  readonly lists: Lists;
  readonly sets: Sets;
  readonly setAlgebra: SetAlgebra;
  readonly sortedSets: SortedSets;
  readonly sortedSetAlgebra: SortedSetAlgebra;
  readonly streams: Streams;
  /** The consumer groups of the streams. */
  readonly groups: ConsumerGroups;
  readonly arrays: Arrays;
  readonly encodings: Encodings;

  constructor(engine: DatasetParts, number: number) {
    const { arena, parts, expiry, clock, random } = engine;
    this.number = number;
    this.clock = clock;
    this.expiry = expiry;
    this.random = random;
    this.keyspace = new Keyspace(number, parts);
    this.index = this.keyspace.index;
    this.listing = new KeyListing(this.keyspace, parts);
    this.removal = new BulkRemoval(number, this.keyspace, parts);
    this.moves = new KeyMoves(this.keyspace, parts);
    this.strings = new Strings(this.keyspace, parts.records);
    this.hashes = new Hashes(arena, this.keyspace);
    this.lists = new Lists(arena, this.keyspace);
    this.sets = new Sets(arena, this.keyspace);
    this.setAlgebra = new SetAlgebra(this.sets.elements);
    this.keyspace.types[KeyType.Hash] = this.index.fields = this.hashes;
    this.keyspace.types[KeyType.List] = this.lists;
    this.keyspace.types[KeyType.Set] = this.sets;
    this.sortedSets = new SortedSets(arena, this.keyspace);
    this.sortedSetAlgebra = new SortedSetAlgebra(this.sets, this.sortedSets);
    this.streams = new Streams(arena, this.keyspace);
    this.groups = this.streams.groups;
    this.keyspace.types[KeyType.SortedSet] = this.sortedSets;
    this.keyspace.types[KeyType.Stream] = this.streams;
    this.keyspace.types[KeyType.Array] = this.arrays = new Arrays(arena, this.keyspace);
    this.encodings = new Encodings(this, parts.records, engine.settings);
  }
}
