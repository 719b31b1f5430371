/**
 * The ways to use several regions (docs/concepts/regions.md), with 60 ms between any two: the latency of single
 * requests, the wait during a planned move, and what the loss of a region costs.
 */
import { assert, assertEquals } from "@std/assert";
import type { ClusterNode } from "../../conf/tools/torture/cluster.ts";
import { findPrimary } from "../../conf/tools/torture/observer.ts";
import type { HomesBody } from "../../core/reports/admin_bodies.ts";
import { sleep } from "../../core/system/clock.ts";
import { Regions, THREE_DATACENTERS, THREE_RACKS, TWO_DATACENTERS } from "../support/cluster/regions.ts";
import { type Args, RespClient } from "../support/resp_client.ts";
import { until } from "../support/until.ts";
import { median } from "./estimate.ts";
import type { BenchFlags } from "./main.ts";
import { SampleTable } from "./sample_table.ts";

const REQUESTS = 11;
/** A writer pauses this long after each reply, so it writes up to about 150 times per second. */
const PAUSE_MS = 5;
/** The writers run for this long before and after an event. */
const MARGIN_MS = 500;
const HOMED = "homed:";
const PREFIXES = { "merged": "merged:", "with a home": HOMED };
const SUCCESSORS = "with successors";
const [NEAR, FAR] = ["in the region of the home or primary", "in another region"];

/** Increments a new counter at one node, with one request at a time, until it is stopped or the node is lost. */
class Writer {
  readonly key: string;
  /** When each successful request was sent and answered. */
  readonly successes: { readonly sentAt: number; readonly answeredAt: number }[] = [];
  /** The counter's value in the last reply. */
  acknowledged = 0;
  errors = 0;
  readonly #ended: Promise<void>;
  #isStopped = false;

  constructor(node: ClusterNode, prefix: string) {
    this.key = prefix + crypto.randomUUID();
    this.#ended = this.#run(node);
  }
  async #run({ ports }: ClusterNode): Promise<void> {
    using client = await RespClient.connect(ports.clients);
    for (; !this.#isStopped; await sleep(PAUSE_MS)) {
      const sentAt = performance.now();
      const reply = await client.call("INCR", this.key).catch(() => undefined);
      if (reply === undefined) return;
      if (reply.type === "-") this.errors++;
      else {
        this.acknowledged = Number(reply.text);
        this.successes.push({ sentAt, answeredAt: performance.now() });
      }
    }
  }
  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#ended;
  }
  get longestMs(): number {
    return Math.max(...this.successes.map(({ sentAt, answeredAt }) => answeredAt - sentAt));
  }
  /** The time from `startMs` until a request that was sent later has succeeded. */
  async recoveryMs(startMs: number): Promise<number> {
    const find = () => this.successes.findIndex(({ sentAt }) => sentAt > startMs);
    await until("a write succeeds", () => find() >= 0);
    return this.successes[find()]!.answeredAt - startMs;
  }
  /** The acknowledged increments that `node` doesn't have. */
  async missingAt({ ports }: ClusterNode): Promise<number> {
    using client = await RespClient.connect(ports.clients);
    const { type, text } = await client.call("GET", this.key);
    assert(type !== "-", text);
    return Math.max(0, this.acknowledged - (type === "$" ? Number(text) : 0));
  }
}

async function warmUp(writers: readonly Writer[]): Promise<void> {
  await until("all writers work", () => writers.every(({ successes }) => successes.length > 0));
  await sleep(MARGIN_MS);
}

async function addLatencies(table: SampleTable, choice: string, where: string, node: ClusterNode, prefix: string) {
  using client = await RespClient.connect(node.ports.clients);
  const key = `${prefix}latency`;
  const commands: Record<string, Args> = { write: ["SET", key, "value"], read: ["GET", key] };
  for (const [name, command] of Object.entries(commands)) {
    const times: number[] = [];
    while (times.length < REQUESTS) {
      const start = performance.now();
      assertEquals((await client.call(...command)).text, name === "write" ? "OK" : "value");
      times.push(performance.now() - start);
    }
    table.add([`${name} ${where}, ms`], { [choice]: median(times) });
  }
}

async function measureDatacenters(table: SampleTable, rounds: number, stop: AbortSignal): Promise<void> {
  await using regions = await Regions.start("datacenter", TWO_DATACENTERS);
  const [eu, us] = [regions.nodesIn("eu")[0]!, regions.nodesIn("us")[0]!];
  await regions.cluster.runCommand(eu, ["merge", "--all"]);
  await regions.setHome(HOMED, "us");
  for (let round = 0; round < rounds && !stop.aborted; round++) {
    const writers = Object.values(PREFIXES).map((prefix) => [eu, us].map((node) => new Writer(node, prefix)));
    await warmUp(writers.flat());
    await regions.setHome(HOMED, "eu");
    await sleep(MARGIN_MS);
    await Promise.all(writers.flat().map((writer) => writer.stop()));
    assertEquals(writers.flat().map(({ errors }) => errors), [0, 0, 0, 0], "no request fails during a move");
    for (const [choice, prefix] of Object.entries(PREFIXES)) {
      await addLatencies(table, choice, NEAR, eu, prefix);
      await addLatencies(table, choice, FAR, us, prefix);
    }
    for (const [i, choice] of Object.keys(PREFIXES).entries()) {
      const longestMs = Math.max(...writers[i]!.map(({ longestMs }) => longestMs));
      table.add(["slowest write while a home moves, ms"], { [choice]: longestMs });
    }

    const choices = Object.entries(PREFIXES)
      .map(([name, prefix]) => ({ name, lost: new Writer(eu, prefix), surviving: new Writer(us, prefix) }));
    await warmUp(choices.flatMap(({ lost, surviving }) => [lost, surviving]));
    const { lostAt, restore } = regions.lose(regions.nodesIn("eu"));
    await regions.setHome(HOMED, "us", "--force");
    for (const { name, lost, surviving } of choices) {
      table.add(["from the loss of a region until writes work, ms"], { [name]: await surviving.recoveryMs(lostAt) });
      table.add(["acknowledged writes missing"], { [name]: await lost.missingAt(us) });
      const { length, 0: first } = lost.successes;
      table.add(["writes per second before the loss"], { [name]: 1000 * length / (lostAt - first!.sentAt) });
      await surviving.stop();
    }
    await restore();
    await Promise.all(choices.map(({ lost }) => lost.stop()));
    // This also ends the forced rule, whose next move would take more steps.
    await until("eu is back", () => regions.setHome(HOMED, "us").then(() => true, () => false));
  }
}

async function measureSuccessors(table: SampleTable, rounds: number, stop: AbortSignal): Promise<void> {
  await using regions = await Regions.start("datacenter", THREE_DATACENTERS);
  const [eu, us] = [regions.nodesIn("eu")[0]!, regions.nodesIn("us")[0]!];
  const add = (row: string, value: number) => table.add([row], { [SUCCESSORS]: value });
  await regions.setHome(HOMED, "us", "--then", "ap,eu");
  for (let round = 0; round < rounds && !stop.aborted; round++) {
    const writers = [eu, us].map((node) => new Writer(node, HOMED));
    await warmUp(writers);
    await regions.setHome(HOMED, "eu");
    await sleep(MARGIN_MS);
    await Promise.all(writers.map((writer) => writer.stop()));
    assertEquals(writers.map(({ errors }) => errors), [0, 0], "no request fails during a move");
    await addLatencies(table, SUCCESSORS, NEAR, eu, HOMED);
    await addLatencies(table, SUCCESSORS, FAR, us, HOMED);
    add("slowest write while a home moves, ms", Math.max(...writers.map(({ longestMs }) => longestMs)));

    const [lost, surviving] = [new Writer(eu, HOMED), new Writer(us, HOMED)];
    await warmUp([lost, surviving]);
    const { lostAt, restore } = regions.lose(regions.nodesIn("eu"));
    add("from the loss of a region until writes work, ms", await surviving.recoveryMs(lostAt));
    add("acknowledged writes missing", await lost.missingAt(us));
    add("writes per second before the loss", 1000 * lost.successes.length / (lostAt - lost.successes[0]!.sentAt));
    await surviving.stop();
    await restore();
    await lost.stop();
    const homes = async () => await (await fetch(`http://127.0.0.1:${us.ports.stats}/homes`)).json() as HomesBody;
    await until("eu has caught up", async () => (await homes()).rules.every(({ stale = [] }) => stale.length === 0));
  }
}

async function measureStretched(table: SampleTable, rounds: number, stop: AbortSignal): Promise<void> {
  await using regions = await Regions.start("rack", THREE_RACKS);
  const { nodes } = regions.cluster;
  for (let round = 0; round < rounds && !stop.aborted; round++) {
    const primary = (await findPrimary(nodes))!;
    const other = nodes.find((node) => node !== primary)!;
    await addLatencies(table, "stretched", NEAR, primary, "");
    await addLatencies(table, "stretched", FAR, other, "");
    const [lost, surviving] = [new Writer(primary, ""), new Writer(other, "")];
    await warmUp([lost, surviving]);
    assertEquals(await findPrimary(nodes), primary, "the primary hasn't changed");
    const { lostAt, restore } = regions.lose([primary]);
    table.add(["from the loss of a region until writes work, ms"], { "stretched": await surviving.recoveryMs(lostAt) });
    table.add(["acknowledged writes missing"], { "stretched": await lost.missingAt(other) });
    await surviving.stop();
    await restore();
    await lost.stop();
  }
}

export async function benchRegions({ rounds, contenders }: BenchFlags, stop: AbortSignal): Promise<string> {
  const table = new SampleTable([""]);
  for (
    const [name, measure] of Object.entries({
      datacenters: measureDatacenters,
      successors: measureSuccessors,
      stretched: measureStretched,
    })
  ) {
    const isChosen = contenders.length === 0 || contenders.some((part) => name.includes(part));
    if (isChosen && !stop.aborted) await measure(table, rounds, stop);
  }
  return table.toString();
}
