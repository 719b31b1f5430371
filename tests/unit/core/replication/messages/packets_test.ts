import { assertEquals } from "@std/assert";
import { BinaryReader } from "../../../../../core/lib/binary_codec.ts";
import { ByteWriter, encode } from "../../../../../core/lib/bytes.ts";
import {
  bytesOf,
  type DeliveryRecord,
  OVERHEAD_BYTES,
  type Packet,
  packet,
  type RecordOf,
} from "../../../../../core/replication/messages/packets.ts";

const id = { epoch: 2 ** 50, position: 3 };
const dependencies = [{ source: 4, receiver: 5, ...id }];
const session = { log: 6, session: 7 };
const records: { [Type in DeliveryRecord["type"]]: RecordOf<Type> } = {
  message: { type: "message", frame: encode("PUBLISH a b"), ageMs: 300 },
  barrier: { type: "barrier", dependencies },
  wantsAll: { type: "wantsAll" },
  lostEvents: { type: "lostEvents" },
  drain: { type: "drain", id: 8 },
  drained: { type: "drained", id: 9 },
  poll: { type: "poll", log: 6 },
  offer: { type: "offer", at: 1000, log: 6, epoch: 2, isDegraded: true },
  follow: { type: "follow", ...session, epoch: 2, cursor: [id], since: 900, known: id },
  lacking: { type: "lacking", ...session, version: [id] },
  recall: { type: "recall", ...session, cursor: [], version: [id] },
  unfollow: { type: "unfollow", ...session },
  entry: { type: "entry", ...session, id, dependencies, frames: [encode("a"), encode("b")] },
  progress: { type: "progress", ...session, version: [id], isCaughtUp: true, isFinal: false, lacksEvents: true },
  await: { type: "await", ...session },
  merged: { type: "merged", ...session, version: [id], end: id },
};

Deno.test("packet reads what it has written, with each type of record", () => {
  const batch = { base: 1, lost: { number: 1, ageMs: 70 }, after: 2, records: Object.values(records), probe: 3 };
  const ack = { process: 4, received: 6, delivered: 5, counts: [6, 0], probe: 7 };
  const ends = { from: 1, to: 2, process: 2 ** 48 };
  const packets: Packet[] = [{ ...ends, batch, ack: undefined }, { ...ends, batch: undefined, ack }];
  for (const written of packets) {
    const out = new ByteWriter();
    packet.write(written, out);
    assertEquals(packet.read(new BinaryReader(out.take())), written);
  }
});

Deno.test("bytesOf() adds an overhead for the record and for each frame", () => {
  assertEquals([bytesOf([]), bytesOf([encode("ab"), encode("c")])], [OVERHEAD_BYTES, 3 * OVERHEAD_BYTES + 3]);
});
