/** A simulated stats port: the real files of the dashboard, and responses that a test can change. */
import { serveFile, servePage } from "../../core/admin/ui/mod.ts";
import { judge } from "../../core/admin/verdict.ts";
import type { UiFixture } from "./ui_fixtures.ts";

export class UiServer implements AsyncDisposable {
  fixture: UiFixture;
  /** The required admin_token, if any. */
  token: string | undefined;
  /** Unknown paths, as on an older node. */
  readonly missing = new Set<string>();
  /** Number of requests for each path. */
  readonly requests = new Map<string, number>();
  /** The Authorization headers received. */
  readonly authorizations = new Set<string>();
  readonly port: number;
  readonly #server: Deno.HttpServer<Deno.NetAddr>;

  /** @param port default: a free one */
  constructor(fixture: UiFixture, port = 0) {
    this.fixture = fixture;
    this.#server = Deno.serve({ hostname: "127.0.0.1", port, onListen: () => {} }, (request) => this.#answer(request));
    this.port = this.#server.addr.port;
  }

  get address(): string {
    return `http://127.0.0.1:${this.port}/ui`;
  }

  #answer(request: Request): Response {
    const { pathname, searchParams } = new URL(request.url);
    this.requests.set(pathname, (this.requests.get(pathname) ?? 0) + 1);
    const ifNoneMatch = request.headers.get("if-none-match");
    if (pathname === "/ui") return servePage(ifNoneMatch);
    if (pathname.startsWith("/ui/")) return serveFile(pathname.slice("/ui/".length), ifNoneMatch);
    if (this.missing.has(pathname)) return new Response("unknown path\n", { status: 404 });
    const authorization = request.headers.get("authorization");
    if (authorization !== null) this.authorizations.add(authorization);
    if (this.token !== undefined && authorization !== `Basic ${btoa(`:${this.token}`)}`) {
      return new Response("this path needs the admin_token\n", { status: 401 });
    }
    const { topology, peers, slowlog, hotkeys, history } = this.fixture;
    const key = searchParams.get("key");
    const bodies: Record<string, unknown> = { "/topology": topology, "/peers": peers, "/slowlog": slowlog };
    if (pathname === "/info") return Response.json(this.fixture.info());
    const after = Number(searchParams.get("after"));
    if (pathname === "/history") return Response.json(history.filter(({ time }) => time > after));
    if (pathname === "/capacity" || pathname === "/events") return Response.json([]);
    if (pathname === "/status") return Response.json(judge(topology, []));
    if (pathname === "/bigkeys") {
      return Response.json({ state: "none", time: null, scanned_keys: 0, problem: null, keys: [] });
    }
    if (pathname === "/clients") return Response.json(this.fixture.clients);
    if (pathname === "/hotkeys") return Response.json(hotkeys);
    if (pathname === "/owner" && key !== null) return Response.json(this.fixture.owner(key));
    return pathname in bodies ? Response.json(bodies[pathname]) : new Response("unknown path\n", { status: 404 });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.shutdown();
  }
}
