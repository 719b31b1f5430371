import { encode } from "../../../core/lib/bytes.ts";
import { parseInteger } from "../../../core/storage/embedded/numbers.ts";

/** True for an integer as Redis' string2ll accepts it: 64 bits, without spaces, plus sign or leading zero. */
export function isInteger(text: string): boolean {
  return parseInteger(encode(text)) !== undefined;
}
