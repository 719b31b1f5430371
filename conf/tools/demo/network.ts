/** The network of the demo cluster. `POST /cut` separates the first datacenter from the others, and `/heal` undoes it. */
import type { PlannedNode } from "../../cluster/plan.ts";
import { Links } from "../torture/links.ts";
import { controlPortOf, portsOf, proxyOffsetOf } from "./ports.ts";

export class DemoNetwork {
  readonly #nodes: readonly PlannedNode[];
  readonly #links: Links;
  /** The indexes of the nodes in the first datacenter, and of all others. */
  readonly #sides: readonly [number[], number[]];
  readonly #server: Deno.HttpServer;
  #cuts: (() => void)[] = [];

  constructor(nodes: readonly PlannedNode[]) {
    this.#nodes = nodes;
    const side = (isFirst: boolean) =>
      [...nodes.keys()].filter((i) => (nodes[i]!.datacenter === nodes[0]!.datacenter) === isFirst);
    this.#sides = [side(true), side(false)];
    // The nodes of a side share their proxies, so its first node stands for all.
    this.#links = new Links(this.#sides.flatMap(([from]) =>
      nodes.map((node, to) => {
        const { peers } = portsOf(node);
        return { from: from!, to, port: peers + proxyOffsetOf(nodes[from!]!, nodes), targetPort: peers };
      })
    ));
    const address = { hostname: "127.0.0.1", port: controlPortOf(nodes), onListen() {} };
    this.#server = Deno.serve(address, (request) => this.#answer(request));
    for (const index of nodes.keys()) this.#links.setListening(index, true);
  }

  #answer({ method, url }: Request): Response {
    const { pathname } = new URL(url);
    if (method !== "POST" || (pathname !== "/cut" && pathname !== "/heal")) {
      return new Response("expected POST /cut or POST /heal\n", { status: 404 });
    }
    const [here, there] = this.#sides;
    const ended = this.#cuts;
    const rules = pathname === "/cut" ? [{ from: here, to: there }, { from: there, to: here }] : [];
    this.#cuts = rules.map((rule) => this.#links.add({ ...rule, effect: "cut" }));
    for (const end of ended) end();
    return new Response(`${this.#nodes[0]!.datacenter} is ${pathname === "/cut" ? "cut off" : "connected"}\n`);
  }

  async close(): Promise<void> {
    this.#links.close();
    await this.#server.shutdown();
  }
}
