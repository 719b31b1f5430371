/** A primary and a follower on embedded engines with data files. The complexity check loads this with `StepCounter`. */
import type { ClientCommand } from "../../../core/effects/effect.ts";
import { EffectList } from "../../../core/effects/effect_list.ts";
import { decodeLatin1 } from "../../../core/lib/bytes.ts";
import { DatastoreStats } from "../../../core/stats/upstream_stats.ts";
import { ExpiryMode } from "../../../core/storage/embedded/expiry.ts";
import { Engine } from "../../../core/storage/embedded/mod.ts";
import type { Clock } from "../../../core/system/clock.ts";
import { SeededRandom } from "../../../core/system/random.ts";
import { RedisExecutor } from "../../../protocols/redis/engine/executor.ts";
import { EmbeddedReplica } from "../../../protocols/redis/engine/replica/embedded_replica.ts";
import { RedisProtocol } from "../../../protocols/redis/protocol/mod.ts";
import { foregroundFiles } from "../foreground_files.ts";
import type { Measured, Subject } from "./check.ts";

function fail(error: unknown = new Error("the engine has failed")): never {
  throw error;
}

function openReplica(path: string, clock: Clock) {
  const protocol = new RedisProtocol();
  protocol.effects.usesLaterCommands = true;
  const random = new SeededRandom(1);
  const engine = new Engine({ path, files: foregroundFiles, clock, random, synchronous: "off", databases: 3 });
  engine.expiry.mode = ExpiryMode.Hide;
  const replica = new EmbeddedReplica({
    engine,
    executor: new RedisExecutor(engine, protocol),
    protocol,
    effects: protocol.effects,
    stats: new DatastoreStats(protocol.commands.length),
    budget: { spend() {}, watch() {}, isOverdue: false },
    replyBytesMax: Infinity,
    inNextTurn: (run) => run(),
    pause: (_ms, run) => run(),
    onFailure: fail,
  }, { replicaSet: 1, isWhole: true, owns: () => true, contains: (key) => decodeLatin1(key) !== "foreign" });
  return { engine, replica, effects: protocol.effects };
}

export class EnginePair implements Subject, AsyncDisposable {
  readonly #primary: ReturnType<typeof openReplica>;
  readonly #follower: ReturnType<typeof openReplica>;
  readonly #counter: { readonly steps: number };

  constructor(folder: string, clock: Clock, counter: { readonly steps: number }) {
    this.#primary = openReplica(`${folder}/primary.db`, clock);
    this.#follower = openReplica(`${folder}/follower.db`, clock);
    this.#counter = counter;
  }

  run(command: ClientCommand, hasDatacenters: boolean): Measured {
    const [primary, follower] = [this.#primary, this.#follower];
    const logged = new EffectList();
    let reply: Uint8Array | undefined;
    primary.effects.logsAbsent = hasDatacenters;
    const first = this.#count(primary.engine, () =>
      primary.replica.execute(command, {
        executed(answer, effects) {
          reply = answer?.copyBytes();
          logged.store(effects);
        },
        failed: fail,
      }));
    const task = { applied: (isRefused: boolean) => isRefused && fail(), failed: fail };
    const second = this.#count(follower.engine, () => follower.replica.apply(logged, task));
    return {
      reply: reply ?? fail(),
      counts: {
        "primary's steps": first.steps,
        "follower's steps": second.steps,
        "primary's file": first.bytes,
        "follower's file": second.bytes,
        "bytes to replicas": logged.byteCount,
      },
    };
  }
  /** Background work isn't counted: compaction, and the freeing of removed values. */
  #count(engine: Engine, run: () => void): { steps: number; bytes: number } {
    const fileBytes = () => engine.file!.segments.bytes + engine.changes.out.length;
    const [bytes, { steps }] = [fileBytes(), this.#counter];
    run();
    const counts = { steps: Math.round(this.#counter.steps - steps), bytes: fileBytes() - bytes };
    engine.commit();
    while (engine.freeSome());
    return counts;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#primary.engine.close();
    await this.#follower.engine.close();
  }
}
