/** Recognizes `add` and `cas`, and their forms as meta commands, which binary requests have, too. */
import type { ExclusiveKind, ExclusiveUseCodec } from "../../core/contracts/exclusive_uses.ts";
import { decodeLatin1 } from "../../core/lib/bytes.ts";
import type { Request } from "../../core/pipeline/request.ts";
import { readEffect } from "./log/item_effects.ts";

const EFFECT_BYTES_MAX = 512;
const FIRST_FLAG = 3;
const COUNTING = ["incr", "decr", "ma"];

export const exclusiveUses: ExclusiveUseCodec = {
  isPlain: (request) => !COUNTING.includes(request.command.name) && kindOf(request) === undefined,
  judgeOf(request) {
    const kind = request && kindOf(request);
    return kind && (() => kind);
  },
  valueOf({ bytes }) {
    if (bytes.length > EFFECT_BYTES_MAX) return undefined;
    const { start } = readEffect({ bytes, start: 0, end: bytes.length });
    return /^(?:ms|set|add) .*\r\n(.*)\r\n$/.exec(decodeLatin1(bytes, start, bytes.length))?.[1];
  },
};

function kindOf(request: Request): ExclusiveKind | undefined {
  const { name } = request.command;
  // The last argument is the data.
  for (let arg = FIRST_FLAG; name === "ms" && arg < request.argCount - 1; arg++) {
    const flag = decodeLatin1(request.arg(arg));
    if (flag === "ME") return "lock";
    if (/^C0*[1-9]/.test(flag)) return "cas";
  }
  return name === "add" ? "lock" : name === "cas" ? "cas" : undefined;
}
