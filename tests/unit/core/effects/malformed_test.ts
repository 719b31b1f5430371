/** The readers of entries, effects and replication messages get damaged bytes. Each must end, or throw `BinaryError`. */
import { assert, assertEquals } from "@std/assert";
import { EffectList } from "../../../../core/effects/effect_list.ts";
import { addEffects, addOperations, endOfEntry, entry } from "../../../../core/effects/entry_codec.ts";
import { effect } from "../../../../core/effects/log_codec.ts";
import { BinaryError, BinaryReader, type Codec } from "../../../../core/lib/binary_codec.ts";
import { ByteWriter } from "../../../../core/lib/bytes.ts";
import { logAnswer } from "../../../../core/replication/feed/log_queries.ts";
import { LogMemory } from "../../../../core/replication/log/log_memory.ts";
import { StoredLog } from "../../../../core/replication/log/stored_log.ts";
import { requestsOf } from "../../../../core/replication/messages/batched_reply.ts";
import { BatchedRequest } from "../../../../core/replication/messages/batched_request.ts";
import { readMessages, writeMessage, writeNodeMessage } from "../../../../core/replication/messages/message_codec.ts";
import type { Message } from "../../../../core/replication/messages/messages.ts";
import { SeededRandom } from "../../../../core/system/random.ts";
import { MemoryDatastore } from "../../../support/memory_datastore.ts";
import { RandomMessages } from "../../../support/random_messages.ts";
import { seed } from "../../../support/seed.ts";

const CASES = 3_000;

function encoded<T>(codec: Pick<Codec<T>, "write">, ...values: readonly T[]): Uint8Array {
  const out = new ByteWriter();
  for (const value of values) codec.write(value, out);
  return out.bytes.slice(0, out.length);
}

/** Cuts the bytes short, changes some, or turns a run of them into a huge length. */
function damage(bytes: Uint8Array, random: SeededRandom): Uint8Array {
  const offset = random.below(bytes.length);
  const kind = random.below(4);
  if (kind === 0) return bytes.slice(0, offset);
  if (kind === 1) return bytes.fill(255, offset, offset + 1 + random.below(8));
  for (let count = kind - 1; count > 0; count--) bytes[random.below(bytes.length)] = random.below(256);
  return bytes;
}

function fuzz(name: string, create: (values: RandomMessages) => Uint8Array, read: (bytes: Uint8Array) => void): void {
  Deno.test(`${name} reads damaged bytes to their end, or throws BinaryError`, () => {
    const random = new SeededRandom(seed);
    const values = new RandomMessages(random);
    let refused = 0;
    for (let i = 0; i < CASES; i++) {
      const bytes = damage(create(values), random);
      try {
        read(bytes);
      } catch (cause) {
        if (!(cause instanceof BinaryError)) throw new Error(`seed ${seed}: ${bytes.toHex()}`, { cause });
        refused++;
      }
    }
    assert(refused > CASES / 10 && refused < CASES, `${refused} of ${CASES} cases were refused`);
  });
}

/** Uses each method of the cursor, and checks that it stays before `end`. */
function walk(list: EffectList, end: number): void {
  const checkKey = (_database: number, _bytes: Uint8Array, start: number, keyEnd: number) =>
    assert(start <= keyEnd && keyEnd < end, "a key is within the list");
  let count = 0;
  for (list.rewind(); list.next(); count++) {
    assert(list.start <= list.end && list.end < end && count < end, "an effect is within the list");
    list.forEachKey(checkKey);
    assert(list.firstElement.length < end && (list.peekExact()?.end ?? 0) < end, "a field is within the list");
  }
  assertEquals(list.decode().length, count);
}
/** Entries that a reader has accepted are used without further checks. */
function useEntries(bytes: Uint8Array, start: number, end: number): void {
  const list = new EffectList();
  try {
    for (let offset = start; offset < end; offset = endOfEntry(bytes, offset)) {
      list.borrow(bytes);
      addEffects(bytes, offset, list);
      addOperations(bytes, offset, list);
      walk(list, endOfEntry(bytes, offset));
      entry.read(new BinaryReader(bytes, offset, end));
    }
  } catch (cause) {
    throw new Error("malformed entries were accepted", { cause });
  }
}

fuzz("EffectList", (values) => encoded(effect, values.effect(), values.effect()), (bytes) => {
  const list = new EffectList();
  // As in the log, other bytes may follow.
  list.borrow(bytes.length % 2 === 0 ? bytes : Uint8Array.of(...bytes, ...bytes));
  list.addPart(0, bytes.length);
  walk(list, bytes.length);
});

const state = new StoredLog(new MemoryDatastore(), new LogMemory(1e9, 1e9)).state;
fuzz("StoredLog", (values) => encoded(entry, values.entry()), (bytes) => {
  const datastore = Object.assign(new MemoryDatastore(), { load: () => ({ state, after: 0, entries: [bytes] }) });
  const { bytes: stored, start, end } = new StoredLog(datastore, new LogMemory(1e9, 1e9)).rangeAfter(0, Infinity);
  useEntries(stored, start, end);
});

const prefix = { log: 1, epoch: 1, position: 2 };
fuzz(
  "logAnswer",
  (values) =>
    encoded(logAnswer, { type: "entries", end: prefix, bytes: encoded(entry, values.entry(), values.entry()) }),
  (bytes) => {
    const answer = logAnswer.read(new BinaryReader(bytes));
    if (answer.type === "entries") useEntries(answer.bytes, 0, answer.bytes.length);
  },
);

/** Reads the fields that `readMessages` leaves encoded. */
function receive(_replicaSet: number, message: Message): void {
  if (message.type === "append") useEntries(message.entries.bytes, message.entries.start, message.entries.end);
  else if (message.type === "replies") requestsOf(0, message.replies);
  else if (message.type === "requests") {
    const { bytes, start, end } = message.requests;
    for (const input = new BinaryReader(bytes, start, end); input.offset < end;) {
      assert(new BatchedRequest().read(0, 0, input).command.end <= end, "a request is within its message");
    }
  }
}
const read = (bytes: Uint8Array) => readMessages(bytes, 0, bytes.length, { receive, heard() {} });
fuzz(
  "readMessages(), for a log,",
  (values) => encoded({ write: (message: Message, out) => writeMessage(7, message, out) }, values.message()),
  read,
);
fuzz("readMessages(), for a node,", (values) => encoded({ write: writeNodeMessage }, values.nodeMessage()), read);
