/** Compares and copies the items of leaderless replicas with meta commands, which servers answer too. */
import { createHash } from "node:crypto";
import type { ItemCodec } from "../../core/contracts/copy_codec.ts";
import { decodeLatin1 } from "../../core/lib/bytes.ts";
import type { Request } from "../../core/pipeline/request.ts";
import { RequestReader } from "./log/commands.ts";
import { itemIn, itemRequest, metaRequest, storeRequest } from "./log/item_effects.ts";
import type { Reply } from "../../core/pipeline/reply.ts";

export const itemCopies: ItemCodec = {
  read: (key) => parse(itemRequest(decodeLatin1(key))),
  digestOf(reply, nowMs) {
    const item = validItemIn(reply, nowMs);
    if (item === undefined) return undefined;
    const hash = createHash("sha256").update(`${item.flags} `).update(item.value).digest("hex");
    // A server tells whole seconds, by a clock that it advances once a second.
    return { value: BigInt(`0x${hash}`), expiresAt: item.expiresAt, toleranceMs: 3_000, bytes: item.value.length };
  },
  restore(key, reply, nowMs) {
    const [name, item] = [decodeLatin1(key), validItemIn(reply, nowMs)];
    return parse(item === undefined ? metaRequest("md", name, []) : storeRequest(name, item));
  },
};

/** An invalidated item counts as missing. */
function validItemIn(reply: Reply, nowMs: number): ReturnType<typeof itemIn> {
  const item = itemIn(reply, nowMs);
  return item?.isStale ? undefined : item;
}
function parse(bytes: Uint8Array): Request {
  return new RequestReader().first({ bytes, start: 0, end: bytes.length });
}
