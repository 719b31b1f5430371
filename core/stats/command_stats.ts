/**
 * Client requests by command: number, latency, errors. As in Redis, a call is rejected if it was refused before it was
 * executed, and failed if the reply is an error.
 */
import type { Command } from "../pipeline/request.ts";
import { Histogram } from "./histogram.ts";

/** Redis' limit for different error names, because scripts of clients can produce any name. */
const ERRORS_MAX = 128;

export interface CommandCalls {
  readonly name: string;
  readonly calls: number;
  readonly rejected: number;
  readonly failed: number;
  /** Microseconds from request to reply; undefined if it was never called. */
  readonly latencyUs: Histogram | undefined;
}

export class CommandStats {
  /** The percentiles of the latencies that are reported, from 0 to 100. */
  percentiles: readonly number[] = [50, 99, 99.9];
  readonly #commands: readonly Command[];
  /** The latencies by command id. Created by the first `call`; commands of the same name share one. */
  readonly latencyUs: (Histogram | undefined)[];
  /** The calls inside scripts, by command id. */
  readonly inScripts: Float64Array;
  readonly #rejected: Float64Array;
  readonly #failed: Float64Array;
  readonly #errors = new Map<string, number>();

  constructor(commands: readonly Command[]) {
    this.#commands = commands;
    this.latencyUs = new Array<Histogram | undefined>(commands.length).fill(undefined);
    this.inScripts = new Float64Array(commands.length);
    this.#rejected = new Float64Array(commands.length);
    this.#failed = new Float64Array(commands.length);
  }

  /** Counts an executed request, failed or not. If there is a histogram already, recording to it does the same. */
  call(commandId: number, durationUs: number): void {
    (this.latencyUs[commandId] ?? this.#createHistogram(commandId)).record(durationUs);
  }
  reject(commandId: number): void {
    this.#rejected[commandId]!++;
  }
  fail(commandId: number): void {
    this.#failed[commandId]!++;
  }
  /** Counts an error reply by its name, such as `WRONGTYPE`. */
  error(name: string): void {
    const count = this.#errors.get(name);
    if (count !== undefined || this.#errors.size < ERRORS_MAX) this.#errors.set(name, (count ?? 0) + 1);
  }

  /** Every command that was requested, in the order of the command table. */
  list(withScripts = false): CommandCalls[] {
    const byName = new Map<string, CommandCalls>();
    for (const { id, name, isPlaceholder } of this.#commands) {
      const latencyUs = this.latencyUs[id];
      const [rejected, failed] = [this.#rejected[id]!, this.#failed[id]!];
      const inScripts = withScripts ? this.inScripts[id]! : 0;
      if (isPlaceholder || (latencyUs === undefined && rejected + inScripts === 0)) continue;
      const other = byName.get(name);
      byName.set(name, {
        name,
        calls: inScripts + (other?.calls ?? 0) + (other?.latencyUs === undefined ? latencyUs?.count ?? 0 : 0),
        rejected: rejected + (other?.rejected ?? 0),
        failed: failed + (other?.failed ?? 0),
        latencyUs: latencyUs ?? other?.latencyUs,
      });
    }
    return [...byName.values()];
  }
  /** Error replies by name. */
  errors(): ReadonlyMap<string, number> {
    return this.#errors;
  }

  reset(): void {
    this.latencyUs.fill(undefined);
    this.inScripts.fill(0);
    this.#rejected.fill(0);
    this.#failed.fill(0);
    this.#errors.clear();
  }

  #createHistogram(commandId: number): Histogram {
    const { name } = this.#commands[commandId]!;
    const other = this.#commands.find((command) => command.name === name && this.latencyUs[command.id] !== undefined);
    return this.latencyUs[commandId] = (other && this.latencyUs[other.id]) ?? new Histogram();
  }
}
