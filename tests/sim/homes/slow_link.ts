/** A backlog on a slow link between two datacenters, and the health checks that tell of it. */
import { assertEquals } from "@std/assert";
import type { Machine } from "../operator/machine.ts";
import { call, callAll, type Regions } from "./regions.ts";

export async function check(machine: Machine, path: string): Promise<string> {
  return (await machine.adminClient().get(path)).body.trim();
}
/** Makes the link between two datacenters carry 50 KB per second. */
export function slowDown(world: Regions, one: string, other: string): void {
  const hostsIn = (name: string) => world.in(name).map(({ host }) => host);
  world.network.packets.limitBetween(hostsIn(one), hostsIn(other), 50_000);
}
/** Writes keys of 2 KB that don't compress, and returns their names. */
export async function fill(world: Regions, machine: Machine, prefix: string, count: number): Promise<string[]> {
  const keys = Array.from({ length: count }, (_, i) => `${prefix}${i}`);
  const noise = () => Uint8Array.from({ length: 1500 }, () => world.random.below(256)).toBase64();
  assertEquals(new Set(await callAll(machine, ...keys.map((key) => ["SET", key, noise()]))), new Set(["OK"]));
  return keys;
}
export async function countAt(machine: Machine, keys: readonly string[]): Promise<number> {
  return Number(await call(machine, ["EXISTS", ...keys]));
}
