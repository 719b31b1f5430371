/** Adds a node to a large simulated cluster of three racks, and counts the messages that this takes. */
import { assert } from "@std/assert";
import { LogLinks, type PeerLink } from "../../../core/replication/messages/log_links.ts";
import { evenTokens } from "../../../core/ring/even_tokens.ts";
import type { Machine } from "./machine.ts";
import { World } from "./world.ts";

const RACKS = 3;
const STEP_MS_MAX = 120_000;

export interface Join {
  /** From the start of the new node until all nodes use the new ring; virtual time. */
  readonly ms: number;
  /** What an average node has sent meanwhile for the change. Heartbeats continue as always. */
  readonly announcements: number;
  readonly announcedBytes: number;
}

export async function joinLargeCluster(count: number, print?: (line: string) => void): Promise<Join> {
  const nodesPerRack = Math.ceil(count / RACKS);
  const world = new World({ datacenters: [[RACKS, nodesPerRack]], store: "memory", discovery: "reload" }, 1);
  const tokens = evenTokens(nodesPerRack);
  const machines = Array.from(
    { length: count },
    (_, i) => world.add(i + 1, ["dc1", `rack${i % RACKS + 1}`, tokens[Math.floor(i / RACKS)]!]),
  );
  const settle = async (what: string) => {
    const isSettled = ({ process }: Machine) => {
      const { logs, insight } = process!.running?.node ?? {};
      return logs?.routing.isAgreed && logs.routing.topology.owners.length === world.machines.length &&
        logs.ring.change === undefined &&
        insight!.whyNotReady() === undefined;
    };
    assert(await world.until(() => world.machines.every(isSettled), STEP_MS_MAX, 100), `not in time: ${what}`);
    print?.(`${what} after ${(world.elapsedMs / 1000).toFixed(1)} s of virtual time`);
  };
  using sent = countAnnouncements();
  let join: Join | undefined;
  const main = async () => {
    for (const machine of machines) machine.seeds = machines;
    for (const machine of machines) machine.start();
    await settle(`${count} nodes are a cluster`);
    sent.count = sent.bytes = 0;
    const begunAt = world.clock.now();
    const added = world.add(count + 1, ["dc1", "rack1", Math.floor(2 ** 31 / nodesPerRack)]);
    for (const machine of world.machines) machine.seeds = world.machines;
    added.start();
    await Promise.all(machines.map((machine) => machine.reload("dynSeeds")));
    await settle("another node has joined");
    join = { ms: world.clock.now() - begunAt, announcements: sent.count / count, announcedBytes: sent.bytes / count };
  };
  await world.check(main(), 3 * STEP_MS_MAX);
  return join!;
}

function countAnnouncements(): Disposable & { count: number; bytes: number } {
  const { prototype, prototype: { announce, setLink } } = LogLinks;
  const sent = { count: 0, bytes: 0, [Symbol.dispose]: () => void Object.assign(prototype, { announce, setLink }) };
  const links = new Map<LogLinks, Map<number, PeerLink | undefined>>();
  prototype.setLink = function (peer, link) {
    links.set(this, (links.get(this) ?? new Map()).set(peer, link));
    setLink.call(this, peer, link);
  };
  prototype.announce = function (value) {
    const open = [...links.get(this)?.values() ?? []].filter((link) => link?.isOpen);
    const bytes = () => open.reduce((sum, link) => sum + link!.payload.length, 0);
    sent.bytes -= bytes();
    announce.call(this, value);
    sent.bytes += bytes();
    sent.count += open.length;
  };
  return sent;
}
