/** An HTTP server on loopback that stores the objects of small backups, and lets a test see and answer any request. */
export class MemoryBucket implements AsyncDisposable {
  readonly objects = new Map<string, Uint8Array<ArrayBuffer>>();
  readonly requests: { readonly method: string; readonly path: string; readonly headers: Headers }[] = [];
  readonly url: string;
  /** Returns undefined to leave the request to the bucket. */
  intercept: (request: Request, path: string) => Response | undefined | Promise<Response | undefined> = () => undefined;
  readonly #server: Deno.HttpServer<Deno.NetAddr>;

  constructor(tls?: Deno.TlsCertifiedKeyPem) {
    this.#server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {}, ...tls }, async (request) => {
      const { pathname: path } = new URL(request.url);
      this.requests.push({ method: request.method, path, headers: new Headers(request.headers) });
      return await this.intercept(request, path) ?? await this.#answer(request, path);
    });
    this.url = `${tls ? "https" : "http"}://127.0.0.1:${this.#server.addr.port}`;
  }

  async #answer(request: Request, path: string): Promise<Response> {
    if (request.method === "PUT") {
      this.objects.set(path, await request.bytes());
      return new Response();
    }
    const bytes = this.objects.get(path);
    return new Response(bytes ?? "<Error><Code>NoSuchKey</Code></Error>", { status: bytes ? 200 : 404 });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#server.shutdown();
  }
}
