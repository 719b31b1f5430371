/**
 * Each Memcached server generates CAS values from its own counter, and the counters of replicas are close together. A
 * value from a former primary could therefore match a different version of the item on the new primary. To make that
 * practically impossible, clients see the values XORed with a random mask, chosen for each server connection.
 */
import { ByteWriter, CR, decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { Reply } from "../../../core/pipeline/reply.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import type { Random } from "../../../core/system/random.ts";
import { requestOf } from "./item_effects.ts";
import { dataOf, firstFlagOf, wordsOf } from "./write_effects.ts";

/** Matches the CAS value in a reply line. */
const CAS_IN_LINE = /^(VALUE \S+ \d+ \d+ |(?:HD|VA|NS|EX|NF).*? c|ME .* cas=)(\d+)(?= |$)/s;
const DATA_LENGTH = /^(?:VALUE [^ ]+ \d+|VA) (\d+)/;

export class CasMask {
  readonly #mask: bigint;

  constructor(random: Random) {
    // Clients in JavaScript need values below 2^53.
    this.#mask = BigInt(random.below(2 ** 26)) << 26n | BigInt(random.below(2 ** 26));
  }

  /** Returns the request with its CAS values unmasked; undefined if it has none. */
  toServer(request: Request): Uint8Array | undefined {
    const first = firstFlagOf(request);
    const isCas = request.command.name === "cas";
    if (!isCas && first === Infinity) return undefined;
    const words = wordsOf(request);
    const masked = words.map((word, i) => {
      if (isCas) return i === 5 ? this.#apply(word) : word;
      return i >= first && (word[0] === "C" || word[0] === "E") ? word[0] + this.#apply(word.slice(1)) : word;
    });
    return masked.every((word, i) => word === words[i]) ? undefined : requestOf(masked, dataOf(request));
  }

  /** Masks the CAS values in a reply to the command `name`. */
  toClient(name: string, reply: Reply): Reply {
    if (name !== "gets" && name !== "gats" && name.length !== 2) return reply;
    const { bytes, end, kind } = reply;
    const out = new ByteWriter(end - reply.start + 32);
    for (let start = reply.start; start < end;) {
      const lineEnd = bytes.indexOf(CR, start);
      const line = decodeLatin1(bytes, start, lineEnd);
      out.copy(encodeLatin1(line.replace(CAS_IN_LINE, (_, before, cas) => before + this.#apply(cas))));
      const length = DATA_LENGTH.exec(line)?.[1];
      start = Math.min(end, lineEnd + 2 + (length === undefined ? 0 : Number(length) + 2));
      out.copy(bytes, lineEnd, start);
    }
    return new Reply().set(out.bytes, 0, out.length, kind);
  }

  /** True if a client's CAS value stands for this one of the server. */
  matches(given: bigint, own: bigint): boolean {
    return (given ^ this.#mask) === own;
  }

  /** Masks or unmasks a CAS value. 0 means no value, and is left unchanged. */
  #apply(text: string): string {
    const cas = BigInt(text);
    return cas === 0n ? text : `${cas ^ this.#mask}`;
  }
}
