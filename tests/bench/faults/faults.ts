/** The rows of the table. No fault is repaired: its cluster is discarded. A fault that fails to happen throws. */
import { assert, assertEquals } from "@std/assert";
import { sleep } from "../../../core/system/clock.ts";
import type { Machine } from "../../support/cluster/machine.ts";
import type { DnsServer } from "../../support/dns_server.ts";
import { runTool } from "../../support/run_tool.ts";
import { HANG_MS } from "../../support/until.ts";
import { Load } from "./clients.ts";
import type { Member } from "./systems.ts";

export interface Scene {
  /** The member that the fault hits. */
  readonly victim: Member;
  /** The other two. If the primary is one of them, it comes first. */
  readonly healthy: readonly Member[];
  readonly peerPort: number;
  readonly firstNameServer: DnsServer;
  readonly durationMs: number;
}

export interface Fault {
  readonly title: string;
  /** For how long clients are measured. */
  readonly seconds: number;
  /** The program that must be installed. */
  readonly program?: string;
  readonly hitsFollower?: true;
  /** The members know each other by names instead of addresses. */
  readonly usesNames?: true;
  /** It has no meaning for a system without Redis' commands. */
  readonly needsRedis?: true;
  prepare?(member: Member): Promise<void>;
  inject(scene: Scene): Promise<unknown>;
}

export async function outputOf(...[program, ...args]: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await runTool(program!, args);
  assertEquals(code, 0, `${program}: ${stderr}`);
  return stdout;
}

function drop(machine: Machine, hook: "input" | "output", matches: readonly string[]): Promise<void> {
  const rules = matches.map((match) => `${match} drop;`).join(" ");
  return machine.shell(`nft 'table ip fault { chain ${hook} { type filter hook ${hook} priority 0; ${rules} }; }'`);
}

async function pause({ pid }: Machine, ms: number): Promise<void> {
  Deno.kill(pid!, "SIGSTOP");
  await sleep(ms);
  Deno.kill(pid!, "SIGCONT");
}

export const faults: Readonly<Record<string, Fault>> = {
  "dead-primary": {
    title: "The primary is powered off",
    seconds: 7,
    async inject({ victim: { machine } }) {
      await machine.shell("ip link set eth0 down");
      await machine.stop("SIGKILL");
    },
  },
  "deaf-primary": {
    title: "A firewall drops what peers send to the primary's port",
    seconds: 9,
    program: "nft",
    inject: ({ victim, healthy, peerPort }) =>
      drop(victim.machine, "input", healthy.map(({ machine }) => `ip saddr ${machine.host} tcp dport ${peerPort}`)),
  },
  "forgotten-connections": {
    title: "A firewall forgets the peers' connections to the primary",
    seconds: 9,
    program: "nft",
    async inject({ victim: { machine }, healthy, peerPort }) {
      const sockets = await outputOf(...machine.prefix, "ss", "-Htn", `sport = :${peerPort}`);
      const peers = [...sockets.matchAll(/([\d.]+)\]?:(\d+) *$/gm)]
        .filter(([, address]) => healthy.some(({ machine }) => machine.host === address));
      assert(peers.length >= healthy.length, `expected connections from all peers, got ${sockets}`);
      await drop(machine, "input", peers.map(([, address, port]) => `ip saddr ${address} tcp sport ${port}`));
      await drop(machine, "output", peers.map(([, address, port]) => `ip daddr ${address} tcp dport ${port}`));
    },
  },
  "dead-name-server": {
    title: "The first name server is dead, and the primary pauses for 3 s",
    seconds: 9,
    usesNames: true,
    inject({ victim, firstNameServer }) {
      firstNameServer.mode = "silent";
      return pause(victim.machine, 3000);
    },
  },
  "slow-follower": {
    title: "A follower receives 3 MB/s during a bulk load of 5 MB/s",
    seconds: 12,
    program: "tc",
    hitsFollower: true,
    async inject({ victim, healthy, durationMs }) {
      const [own] = JSON.parse(await outputOf(...victim.machine.prefix, "ip", "-json", "link", "show", "eth0"));
      const links: { ifindex: number; ifname: string }[] = JSON.parse(await outputOf("ip", "-json", "link"));
      const { ifname } = links.find(({ ifindex }) => ifindex === own.link_index)!;
      await outputOf(...`tc qdisc add dev ${ifname} root tbf rate 24mbit burst 128k latency 50ms`.split(" "));
      const value = "x".repeat(100_000);
      using bulk = new Load(50, (i) => healthy[0]!.write(`page${i % 100}`, value));
      await sleep(durationMs);
      assert(bulk.attempts.some(({ successMs }) => successMs < Infinity), "no write of the bulk load succeeded");
    },
  },
  "slow-command": {
    title: "One `SORT_RO` of 250,000 members",
    seconds: 7,
    needsRedis: true,
    async prepare(member) {
      for (let first = 0; first < 250_000; first += 2000) {
        // The factor shuffles the members: sorted input would favor some algorithms.
        const members = Array.from({ length: 2000 }, (_, i) => `m${(first + i) * 618_031 % 250_000}`);
        await member.redis!().call(["SADD", "large", ...members], HANG_MS);
      }
    },
    inject: ({ healthy }) => healthy[0]!.redis!().call(["SORT_RO", "large", "ALPHA", "LIMIT", 0, 1], HANG_MS),
  },
  "reconnects": {
    title: "5,000 clients connect to the primary, each with `INFO`",
    seconds: 7,
    needsRedis: true,
    inject({ victim }) {
      const { hostname, port } = victim.redis!();
      // In this process, they would delay the clients that are measured.
      return outputOf(Deno.execPath(), "run", "-A", `${import.meta.dirname}/reconnect.ts`, hostname, `${port}`, "5000");
    },
  },
  "stalls": {
    title: "The first primary stalls for 2 s in every 4 s",
    seconds: 16,
    async inject({ victim, durationMs }) {
      for (let ms = 0; ms < durationMs; ms += 4000) {
        await pause(victim.machine, 2000);
        await sleep(2000);
      }
    },
  },
  "slow-disk": {
    title: "The primary's disk takes 100 ms per write",
    seconds: 12,
    program: "strace",
    // A preloaded library wouldn't affect etcd, which makes its system calls without libc.
    async inject({ victim: { machine: { pid, disk } }, durationMs }) {
      const files = (await outputOf("find", disk, "-type", "f")).trim().split("\n").flatMap((path) => ["-P", path]);
      const calls = "write,writev,pwrite64,pwritev";
      const args = ["-f", "-p", `${pid}`, ...files, "-e", `trace=${calls}`, "-e", `inject=${calls}:delay_enter=100000`];
      const { stderr } = await runTool("strace", args, "", durationMs + 1000);
      assert(stderr.includes("DELAYED"), `strace delayed no write: ${stderr}`);
    },
  },
};
