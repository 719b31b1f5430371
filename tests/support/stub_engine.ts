/**
 * A RESP server on 127.0.0.1 whose replies the test chooses, and may delay. Like a real engine, it sends the replies of
 * a link in the order of the commands.
 */
export interface StubEngine extends AsyncDisposable {
  readonly host: string;
  readonly port: number;
  /** Received commands, with their arguments separated by spaces. */
  readonly commands: string[];
  /** Number of accepted links. */
  links(): number;
}

/** `answer` gets a command and returns the reply as RESP text. */
export function startStubEngine(answer: (command: string, link: number) => string | Promise<string>): StubEngine {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const commands: string[] = [];
  const open = new Set<Deno.Conn>();
  const served: Promise<void>[] = [];
  /** A test that fails while it holds a reply back must still end, to show its error. */
  const disposed = Promise.withResolvers<void>();
  let links = 0;
  const serve = async (connection: Deno.Conn, link: number) => {
    const buffer = new Uint8Array(65_536);
    const encoder = new TextEncoder();
    let text = "";
    let writing = Promise.resolve();
    try {
      for (;;) {
        const count = await connection.read(buffer);
        if (count === null) break;
        text += new TextDecoder().decode(buffer.subarray(0, count));
        for (let found = takeCommand(text); found !== undefined; found = takeCommand(text)) {
          text = found.rest;
          commands.push(found.command);
          const reply = answer(found.command, link);
          writing = writing.then(async () => {
            const bytes = encoder.encode(await reply);
            for (let sent = 0; sent < bytes.length;) sent += await connection.write(bytes.subarray(sent));
          }).catch(() => {});
        }
      }
    } catch {
      // The link broke.
    }
    await Promise.race([writing, disposed.promise]);
    if (open.delete(connection)) connection.close();
  };
  const accept = async () => {
    try {
      for (;;) {
        const connection = await listener.accept();
        open.add(connection);
        served.push(serve(connection, links++));
      }
    } catch {
      // The listener is closed.
    }
  };
  const accepting = accept();
  return {
    host: "127.0.0.1",
    port: (listener.addr as Deno.NetAddr).port,
    commands,
    links: () => links,
    async [Symbol.asyncDispose]() {
      listener.close();
      await accepting;
      for (const connection of open) connection.close();
      open.clear();
      disposed.resolve();
      await Promise.all(served);
    },
  };
}

/** Splits `text` after its first command. Returns undefined if the command is incomplete. Supports only ASCII. */
export function takeCommand(text: string): { readonly command: string; readonly rest: string } | undefined {
  const head = /^\*(\d+)\r\n/.exec(text);
  if (head === null) return undefined;
  const words: string[] = [];
  let offset = head[0].length;
  for (let left = Number(head[1]); left > 0; left--) {
    const lineEnd = text.indexOf("\r\n", offset);
    if (lineEnd < 0) return undefined;
    const length = Number(text.slice(offset + 1, lineEnd));
    offset = lineEnd + 2 + length + 2;
    if (text.length < offset) return undefined;
    words.push(text.slice(lineEnd + 2, offset - 2));
  }
  return { command: words.join(" "), rest: text.slice(offset) };
}
