/** Redis' protocol, as far as the clients of a torture run need it. Texts are latin-1. */

export class ErrorReply {
  constructor(readonly text: string) {}
}
export type Reply = string | number | null | ErrorReply | readonly Reply[];

const encoder = new TextEncoder();
const decoder = new TextDecoder("latin1");

/** `parts` must be ASCII. */
export function encodeCommand(parts: readonly string[]): Uint8Array<ArrayBuffer> {
  return encoder.encode(`*${parts.length}\r\n${parts.map((part) => `$${part.length}\r\n${part}\r\n`).join("")}`);
}

/** The texts of an array; none for null, which stands for a missing key. */
export function textsOf(reply: Reply): readonly string[] {
  return Array.isArray(reply) ? reply.map(String) : [];
}

/** Parses the reply at the start of `bytes`. Returns it and its length, or undefined if it isn't complete. */
export function parseReply(bytes: Uint8Array): { readonly reply: Reply; readonly length: number } | undefined {
  const parser = new Parser(bytes);
  const reply = parser.next();
  return reply === undefined ? undefined : { reply, length: parser.index };
}

class Parser {
  index = 0;
  constructor(readonly bytes: Uint8Array) {}

  next(): Reply | undefined {
    const end = this.bytes.indexOf(0x0a, this.index);
    if (end < 0) return undefined;
    const line = decoder.decode(this.bytes.subarray(this.index, end - 1));
    this.index = end + 1;
    const rest = line.slice(1);
    switch (line[0]) {
      case "+":
        return rest;
      case "-":
        return new ErrorReply(rest);
      case ":":
        return Number(rest);
      case "$":
        return this.#bulk(Number(rest));
      case "*":
        return this.#array(Number(rest));
    }
    throw new Error(`expected a reply in RESP2, got "${line.slice(0, 40)}"`);
  }
  #bulk(length: number): Reply | undefined {
    if (length < 0) return null;
    const start = this.index;
    if (this.bytes.length < start + length + 2) return undefined;
    this.index += length + 2;
    return decoder.decode(this.bytes.subarray(start, start + length));
  }
  #array(length: number): Reply | undefined {
    if (length < 0) return null;
    const replies: Reply[] = [];
    while (replies.length < length) {
      const reply = this.next();
      if (reply === undefined) return undefined;
      replies.push(reply);
    }
    return replies;
  }
}
