/**
 * The text format of a seed list, C Dynomite's: records `host:port:rack:datacenter:tokens`, separated by `|`. As an
 * extension, line breaks separate records too and `#` starts a comment, so a file can have one node per line.
 */
import { ByteWriter } from "../../core/lib/bytes.ts";
import { decodeText } from "../../core/lib/text_encoding.ts";
import type { NodeDescription } from "../../core/ring/topology.ts";

/** Parses one record of a seed list. The error reads `expected host:port..., got "..."`. */
export type ParseRecord = (record: string) => NodeDescription | SyntaxError;

/** Room for about 10,000 nodes. */
const LIST_BYTES_MAX = 1024 * 1024;
/** Room for hundreds of tokens. */
const RECORD_CHARACTERS_MAX = 8192;

/** Reads a list from a stream, to its end. Throws if the list is too large or invalid, and cancels the stream then. */
export async function readSeedList(
  stream: ReadableStream<Uint8Array>,
  parse: ParseRecord,
): Promise<readonly NodeDescription[]> {
  const out = new ByteWriter();
  // Leaving the loop cancels the stream.
  for await (const chunk of stream) {
    if (out.length + chunk.length > LIST_BYTES_MAX) throw new Error(`the list is larger than ${LIST_BYTES_MAX} bytes`);
    out.copy(chunk);
  }
  return parseSeedList(decodeText(out.take()), parse);
}

/** Throws if the list is empty, or for the first invalid record. */
export function parseSeedList(text: string, parse: ParseRecord): readonly NodeDescription[] {
  const nodes: NodeDescription[] = [];
  for (const record of splitRecords(text)) {
    const node = record.length > RECORD_CHARACTERS_MAX
      ? new SyntaxError(`expected at most ${RECORD_CHARACTERS_MAX} characters, got ${record.length}`)
      : parse(record);
    if (node instanceof SyntaxError) throw new Error(`invalid record: ${node.message}`);
    nodes.push(node);
  }
  if (nodes.length === 0) throw new Error("the list is empty");
  return nodes;
}

/** True if every record in `text` is valid. */
export function isSeedList(text: string, parse: ParseRecord): boolean {
  return splitRecords(text).every((record) => !(parse(record) instanceof SyntaxError));
}

function splitRecords(text: string): string[] {
  return text.split(/[\r\n]/)
    .flatMap((line) => line.replace(/#.*/, "").split("|"))
    .map((record) => record.trim())
    .filter((record) => record !== "");
}
