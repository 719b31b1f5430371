/** Runs `dynomite backup --follow` beside the cluster, and checks restores to random moments. */
import { decode, decodeLatin1 } from "../../../core/lib/bytes.ts";
import type { Random } from "../../../core/system/random.ts";
import { PayloadReader } from "../../../protocols/redis/rdb/encoding.ts";
import { HEADER_BYTES, RdbParser, versionOfFile } from "../../../protocols/redis/rdb/rdb_file.ts";
import { NodeProcess, programCommand } from "../../cli/process/node_process.ts";
import { ClusterError } from "../../cluster/plan.ts";
import type { Checklist } from "./checklist.ts";
import type { Cluster } from "./cluster.ts";
import { ACCOUNTS, Transfers } from "./transfers.ts";

export interface BackupResults {
  readonly kills: number;
  readonly transfers: number;
  readonly restores: number;
  /** The share of the run that can be restored. */
  readonly restorable: number;
  /** The reasons for the gaps. */
  readonly gaps: readonly string[];
  readonly problems: readonly string[];
}

interface Listing {
  readonly periods: readonly { readonly from: number; readonly to: number }[];
  readonly gaps: readonly { readonly reason: string }[];
}

const STOP_MS_MAX = 60_000;

export class Backups {
  readonly transfers = new Transfers();
  readonly #cluster: Cluster;
  readonly #folder: string;
  readonly #checklist: Checklist | undefined;
  readonly #agent: NodeProcess;
  #startedAt = 0;
  #kills = 0;
  #isStopped = false;

  constructor(cluster: Cluster, folder: string, checklist: Checklist | undefined, onFailure: (text: string) => void) {
    this.#cluster = cluster;
    this.#folder = folder;
    this.#checklist = checklist;
    const log = `${folder}/backup.log`;
    this.#agent = new NodeProcess({
      onLog: (line) => Deno.writeTextFileSync(log, `${line}\n`, { append: true }),
      onEnd: (reason) => onFailure(`backup --follow exited unexpectedly: ${reason}; see ${log}`),
    });
  }

  /** Returns when the archive has a restorable moment. */
  async start(): Promise<void> {
    this.#launch();
    await this.#cluster.waitFor("the backup didn't begin", [], async () => {
      if (!this.#agent.isRunning) throw new ClusterError(`the backup failed; see ${this.#folder}/backup.log`);
      return await this.#list().then(({ periods }) => periods.length > 0, () => false) ? undefined : "no snapshot";
    });
    this.#startedAt = Date.now();
  }
  /** Ends the agent with SIGKILL, and starts it again. */
  async crash(): Promise<void> {
    this.#kills++;
    await this.#agent.kill();
    this.#launch();
  }
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#agent.kill();
  }

  /** Stops the agent, which stores what it has received, and checks the archive. */
  async finish(): Promise<Listing & { readonly problems: string[] }> {
    const end = await this.#agent.terminate(STOP_MS_MAX);
    await this.#restore("--check");
    return { ...await this.#list(), problems: end === undefined ? [] : [`backup --follow ${end}`] };
  }
  /** Writes the moment `time`, in Unix ms, to an RDB file. */
  async restoreTo(path: string, time: number): Promise<void> {
    await this.#restore("--at", new Date(time).toISOString(), "--output", path);
  }

  /** Restores random moments up to `endedAt`, in Unix ms. */
  async check(count: number, endedAt: number, random: Random): Promise<BackupResults> {
    const { problems, periods, gaps } = await this.finish();
    const spans = periods.map(({ from, to }) => [Math.max(from, this.#startedAt), Math.min(to, endedAt)] as const);
    const restorableMs = spans.reduce((sum, [from, to]) => sum + Math.max(0, to - from), 0);
    if (restorableMs === 0) throw new ClusterError(`no moment can be restored; see ${this.#folder}/backup.log`);
    for (let left = count; left > 0 && !this.#isStopped;) {
      const time = this.#startedAt + random.below(endedAt - this.#startedAt);
      if (!spans.some(([from, to]) => time >= from && time <= to)) continue;
      const problem = this.transfers.findProblem(await this.#accountsAt(time), time);
      if (problem !== undefined) problems.push(`restore --at ${new Date(time).toISOString()}: ${problem}`);
      left--;
    }
    return {
      kills: this.#kills,
      transfers: this.transfers.count,
      restores: count,
      restorable: restorableMs / (endedAt - this.#startedAt),
      gaps: gaps.map(({ reason }) => reason),
      problems,
    };
  }

  #launch(): void {
    if (this.#isStopped) return;
    const [cluster, folder] = [this.#cluster, this.#folder];
    const address = `127.0.0.1:${cluster.membersOf(cluster.datacenters[0]!)[0]!.ports.stats}`;
    const target = this.#checklist === undefined ? [address] : [`https://${address}`, ...this.#access(this.#checklist)];
    this.#agent.start([
      "backup",
      "--follow",
      `${folder}/archive`,
      ...target,
      "--interval=1s",
      "--state-dir",
      folder,
    ]);
  }
  #access({ adminToken, login: { ca, user, password } }: Checklist): string[] {
    const files = Object.entries({ "ca-file": ca, "password-file": password }).flatMap(([flag, text]) => {
      Deno.writeTextFileSync(`${this.#folder}/${flag}`, text, { mode: 0o600 });
      return [`--${flag}`, `${this.#folder}/${flag}`];
    });
    return [...files, "--tls", "--user", user, "--token", adminToken];
  }
  async #list(): Promise<Listing> {
    return JSON.parse(await this.#restore("--list", "--json"));
  }
  async #accountsAt(time: number): Promise<string[]> {
    const path = `${this.#folder}/restored.rdb`;
    await this.restoreTo(path, time);
    const file = await Deno.readFile(path);
    await Deno.remove(path);
    return new RdbParser(versionOfFile(file)!).readWhole(new PayloadReader(file.subarray(HEADER_BYTES)))
      .filter(({ key }) => ACCOUNTS.includes(decodeLatin1(key)))
      .map(({ body }) => decodeLatin1(new PayloadReader(body).string())).toArray();
  }
  async #restore(...flags: string[]): Promise<string> {
    const args = ["restore", `${this.#folder}/archive`, ...flags];
    const { success, stdout, stderr } = await programCommand(args, { stdin: "null", stdout: "piped", stderr: "piped" })
      .spawn().output();
    if (!success) throw new ClusterError(`dynomite ${args.join(" ")} failed: ${decode(stdout)}${decode(stderr)}`);
    return decode(stdout);
  }
}
