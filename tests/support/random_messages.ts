/** Random messages about the logs of replica sets, of every type. */
import type { ByteRange } from "../../core/lib/bytes.ts";
import type { ClientCommand, Effect, EntryId, KeyName } from "../../core/effects/effect.ts";
import { ByteWriter } from "../../core/lib/bytes.ts";
import { entry as entryCodec, type EntryRange } from "../../core/effects/entry_codec.ts";
import type { Entry, EpochStart, LogBase, RequestId } from "../../core/effects/log_entry.ts";
import type { Consistency } from "../../core/pipeline/consistency.ts";
import type { CommandKind, EffectKind, StepKind } from "../../core/effects/effect.ts";
import type { Random } from "../../core/system/random.ts";
import { abridge } from "../../core/replication/cluster/abridged.ts";
import { type Announcement, Stage } from "../../core/replication/cluster/announcement.ts";
import { type ClusterConfig, Phase } from "../../core/replication/cluster/cluster_config.ts";
import type { Message, NodeMessage, Outcome } from "../../core/replication/messages/messages.ts";

function rangeOf(entries: readonly Entry[]): EntryRange {
  const out = new ByteWriter();
  for (const entry of entries) entryCodec.write(entry, out);
  return { bytes: out.take(), start: 0, end: out.length, count: entries.length };
}

export class RandomMessages {
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Small ones, large ones, and the limits. */
  integer(): number {
    const below = [2, 128, 2 ** 14, 2 ** 31, 2 ** 40, 2 ** 53][this.#random.below(6)]!;
    return this.#random.below(10) === 0 ? below - 1 : Math.floor(this.#random.next() * below);
  }
  flag(): boolean {
    return this.#random.below(2) === 1;
  }
  bytes(): Uint8Array {
    return Uint8Array.from({ length: this.#random.below(this.#random.below(20) === 0 ? 300 : 10) }, () => this.#byte());
  }
  text(): string {
    return String.fromCharCode(...this.bytes());
  }
  list<T>(create: () => T): T[] {
    return Array.from({ length: this.#random.below(4) }, create);
  }
  optional<T>(create: () => T): T | undefined {
    return this.flag() ? create() : undefined;
  }
  #byte(): number {
    return this.#random.below(256);
  }

  announcement(): Announcement {
    const ring = this.list(() => ({
      host: `10.0.0.${this.integer()}`,
      port: this.integer(),
      rack: `r\u00e4ck ${this.integer()}`,
      datacenter: "dc",
      tokens: this.list(() => this.integer()),
    }));
    const group = () => ({ name: this.flag() ? this.integer() : `\u00e4${this.integer()}`, token: this.integer() });
    const config = (): ClusterConfig => ({
      number: this.integer(),
      attempt: this.integer(),
      origin: this.integer(),
      phase: Phase.Running,
      ring,
      next: this.optional(() => ring),
      excluded: this.optional(() => ring),
      kept: this.optional(() => this.list(() => this.integer())),
      ...this.flag() && { changing: `dc${this.integer()}` },
      ...this.flag() && { resting: [`dc${this.integer()}`] },
      ...this.flag() && { marksInheritance: true },
      ...this.flag() && {
        groups: {
          together: this.list(group),
          moving: this.optional(group),
          automatic: undefined,
          nextAutomatic: undefined,
        },
      },
    });
    const logEnd = () => ({
      id: this.integer(),
      datacenter: this.integer(),
      epoch: this.integer(),
      end: this.integer(),
    });
    return {
      offersLog: this.flag(),
      isEmpty: this.flag(),
      isRepaired: this.flag(),
      hasLegacyPeer: this.flag(),
      hasAllKeys: this.flag(),
      cluster: this.optional(() => this.integer().toString(16)),
      ring: this.integer(),
      config: config(),
      canLock: this.flag(),
      isSpanning: this.flag(),
      readsAtPrimaries: this.flag(),
      keyspace: this.#random.below(5) as 0,
      hasRollback: this.flag(),
      lacksLaterCommands: this.optional(() => this.flag()),
      addressee: undefined,
      isBulk: this.optional(() => this.flag()),
      admission: undefined,
      groupRequests: this.list(() => ({ group: group(), isTogether: this.flag() })),
      regrouping: { wanted: undefined },
      version: { program: this.integer(), isHeld: this.flag(), accepted: this.integer(), agreed: this.integer() },
      isFresh: this.optional(() => this.flag()),
      membership: {
        isOrdered: this.flag(),
        movesKeys: this.flag(),
        hadDataAtStart: this.flag(),
        missing: this.flag() ? "10.0.0.1:8101" : undefined,
        vote: {
          promised: this.integer(),
          accepted: this.optional(() => ({ ballot: this.integer(), value: config() })),
          isDurable: this.flag(),
        },
        prepare: this.optional(() => ({
          config: config(),
          participants: this.list(() => `dc/r/${this.integer()}`),
          isForced: this.flag(),
          ballot: this.integer(),
          stage: Stage.Settled,
        })),
        ack: this.optional(() => ({ ballot: this.integer(), stage: Stage.Ready, logs: this.list(logEnd) })),
        forcedRemovals: this.list(() => ({ identity: `dc/r/${this.integer()}`, losesKeys: this.flag() })),
      },
      status: {
        isLeaving: this.flag(),
        hasOwnKeys: this.optional(() => this.flag()),
        isComplete: this.flag(),
        entered: this.integer(),
      },
    };
  }
  nodeMessage(): NodeMessage {
    if (this.flag() && this.flag()) return { type: this.flag() ? "leave" : "idle" };
    if (this.flag()) return { type: "pause", ms: this.integer() };
    if (this.flag()) {
      return {
        type: "heartbeat",
        isDatastoreDown: this.flag(),
        clock: { wall: this.integer(), receiverAheadMs: this.integer() },
        pace: { restMs: this.integer(), attention: this.flag() ? 2 as const : 0 as const },
        echo: {
          sentAt: this.integer(),
          receiverTime: this.optional(() => this.integer()),
          silentMs: this.integer(),
        },
        report: this.optional(() => ({
          speed: {
            lagMs: this.integer(),
            cpuPercent: this.integer(),
            stalledPercent: this.integer(),
            diskMs: this.integer(),
            datastoreMs: this.integer(),
          },
          rate: this.integer(),
          fault: this.optional(() => ({ kind: "slow-disk" as const, text: `takes ${this.integer()} ms` })),
          unreachable: [this.integer(), this.integer()],
          slowLinks: [this.integer()],
          unstableLinks: [this.integer()],
          leftBehind: [],
          isPrimary: this.flag(),
          isBusy: this.flag(),
        })),
      };
    }
    if (this.flag()) return { type: "announcement", value: this.announcement() };
    if (this.flag()) return { type: "abridged", ...abridge(this.announcement(), this.announcement()) };
    const replicaSets = this.list(() => ({
      replicaSet: this.integer(),
      isDegraded: this.flag(),
      followers: this.list(() => ({
        replica: this.integer(),
        entries: this.integer(),
        ms: this.integer(),
        copied: this.optional(() => this.integer()),
        left: this.optional(() => this.integer()),
        ...this.flag() && { rate: { keys: this.integer(), bytes: this.integer() } },
      })),
    }));
    return { type: "progress", led: this.optional(() => this.list(() => this.integer())), replicaSets };
  }

  readonly entryId = (): EntryId => ({ epoch: this.integer(), position: this.integer() });
  readonly requestId = (): RequestId => ({ origin: this.integer(), number: this.integer() });
  readonly epochStart = (): EpochStart => ({ epoch: this.integer(), start: this.integer(), isDegraded: this.flag() });
  readonly base = (): LogBase => ({ version: this.list(this.entryId), timestamp: this.integer() });
  readonly keyName = (): KeyName => ({ database: this.integer(), key: this.text() });
  readonly range = (): ByteRange => {
    const bytes = this.bytes();
    return { bytes, start: 0, end: bytes.length };
  };
  readonly command = (bytes: Uint8Array = this.bytes()): ClientCommand => ({
    kind: this.#random.below(5) as CommandKind,
    bytes,
    start: 0,
    end: bytes.length,
    database: this.integer(),
    replyFormat: this.#random.below(2),
    awaited: this.list(this.keyName),
    watched: this.optional(() => ({
      keys: this.list(this.keyName),
      since: this.entryId(),
      changedReply: this.bytes(),
    })),
    ...this.flag() && {
      step: {
        kind: this.#random.below(5) as StepKind,
        transaction: this.integer().toString(36),
        keys: this.list(this.keyName),
        ticket: this.optional(this.entryId),
        at: this.optional(() => this.integer()),
        timestamp: this.optional(() => this.integer()),

        ranges: this.list(() => this.integer()),
      },
    },
  });
  readonly effect = (): Effect => ({
    kind: this.#random.below(5) as EffectKind,
    bytes: this.bytes(),
    database: this.integer(),
    keys: this.list(() => this.text()),
    elements: this.list(() => this.text()),
    readsOtherKeys: this.flag(),
  });
  readonly entry = (): Entry => {
    const effects = this.list(this.effect);
    return {
      id: this.entryId(),
      timestamp: this.integer(),
      effects,
      operations: this.flag() ? effects : this.list(this.effect),
      isRepliedEarly: this.flag(),
      request: this.optional(this.requestId),
      isRetry: this.flag(),
      reply: this.bytes(),
    };
  };
  readonly outcome = (): Outcome =>
    this.#of<Outcome>([
      () => ({
        type: "done",
        reply: this.bytes(),
        entry: this.optional(this.entryId),
        missingVote: this.optional(this.entryId),
      }),
      () => ({ type: "retry" }),
      () => ({ type: "waiting" }),
      () => ({ type: "unknown" }),
    ]);

  /** By type, so that a new message can't be forgotten here. */
  readonly #messages: { readonly [K in Message["type"]]: () => Extract<Message, { type: K }> } = {
    busy: () => ({ type: "busy" }),
    status: () => ({
      type: "status",
      promised: this.integer(),
      canVote: this.flag(),
      primary: this.optional(() => ({
        epoch: this.integer(),
        isDegraded: this.flag(),
        isConsistent: this.flag(),
        epochs: this.list(this.epochStart),
      })),
      isUnfit: this.optional(() => this.flag()),
      room: this.optional(() => this.integer()),
      memory: this.optional(() => ({
        evictsAt: this.integer(),
        shardBytes: this.integer(),
        overflowBytes: this.integer(),
      })),
      counts: this.optional(() => this.list(() => this.integer())),
      accepted: this.optional(() => this.integer()),
    }),
    evict: () => ({
      type: "evict",
      epoch: this.integer(),
      after: this.integer(),
      bytes: this.integer(),
      rankMax: this.integer(),
    }),
    sample: () => ({
      type: "sample",
      end: this.integer(),
      keyCount: this.integer(),
      keys: this.list(() => ({ rank: this.integer(), bytes: this.integer() })),
    }),
    request: () => ({
      type: "request",
      id: this.requestId(),
      attempt: this.integer(),
      level: this.#random.below(4) as Consistency,
      isRetry: this.flag(),
      isRelayed: this.flag(),
      command: this.command(),
    }),
    retry: () => ({ ...this.#messages.request(), type: "retry", since: this.integer() }),
    recorded: () => ({
      ...this.#messages.request(),
      type: "recorded",
      since: this.flag() ? this.integer() : undefined,
    }),
    detailed: () => ({
      ...this.#messages.recorded(),
      type: "detailed",
      isRecorded: this.flag(),
      client: this.integer(),
      deadline: this.optional(() => this.integer()),
    }),
    read: () => ({
      type: "read",
      id: this.requestId(),
      attempt: this.integer(),
      after: this.optional(this.entryId),
      command: this.command(),
    }),
    reply: () => ({
      type: "reply",
      ownEntry: this.optional(this.entryId),
      id: this.requestId(),
      attempt: this.integer(),
      outcome: this.outcome(),
      primary: this.optional(() => this.integer()),
    }),
    requests: () => ({
      type: "requests",
      origin: this.integer(),
      first: this.integer(),
      requests: this.range(),
      oldest: this.integer(),
      clients: this.optional(() => [this.integer(), this.integer()]),
    }),
    replies: () => ({
      type: "replies",
      ownEntry: this.optional(this.entryId),
      origin: this.integer(),
      entry: this.optional(this.entryId),
      missingVote: this.optional(this.entryId),
      replies: this.range(),
    }),
    rejoin: () => ({ type: "rejoin", epoch: this.integer(), round: this.integer() }),
    append: () => ({
      type: "append",
      epoch: this.integer(),
      after: this.integer() % Number.MAX_SAFE_INTEGER,
      entries: rangeOf(this.list(this.entry)),
      round: this.integer(),
      isAwaited: this.flag(),
    }),
    ack: () => ({
      type: "ack",
      epoch: this.integer(),
      end: this.integer(),
      round: this.integer(),
      canVote: this.flag(),
      remembersRequests: this.flag(),
    }),
    prepare: () => ({
      type: "prepare",
      epoch: this.integer(),
      fullEpoch: this.integer(),
    }),
    promise: () => ({
      type: "promise",
      epoch: this.integer(),
      summary: {
        canVote: this.flag(),
        fullEpoch: this.integer(),
        fullEpochEnd: this.integer(),
        end: this.integer(),
        acknowledged: this.optional(() => this.integer()),
        isUnfit: this.optional(() => this.flag()),
        isConsistent: this.flag(),
        lacksKeys: this.optional(() => this.flag()),
        isCutOff: this.optional(() => this.flag()),
        leaseMs: this.optional(() => this.integer()),
        acknowledgedMax: this.optional(this.entryId),
      },
    }),
    refused: () => ({
      type: "refused",
      epoch: this.integer(),
      promised: this.integer(),
      primary: this.optional(() => this.integer()),
    }),
    elected: () => ({
      type: "elected",
      epoch: this.integer(),
      isDegraded: this.flag(),
      isPreferredPrimary: this.optional(() => this.flag()),
      mayLackWrites: this.optional(() => this.flag()),
    }),
    join: () => ({
      type: "join",
      number: this.integer(),
      epoch: this.integer(),
      shared: this.integer(),
      divergent: this.list(this.entry),
      isLast: this.flag(),
      needsAllKeys: this.flag(),
      uncertainKeys: this.list(this.keyName),
      deletesExpired: this.flag(),
      needsEarlier: this.flag(),
      partial: this.optional(() => ({ since: this.integer(), lacksKeys: this.flag() })),
      takesParts: this.optional(() => this.flag()),
      backlog: this.optional(() => ({ gapEnd: this.integer(), isEmpty: this.flag() })),
    }),
    appendOwn: () => ({
      type: "appendOwn",
      epoch: this.integer(),
      after: this.integer(),
      round: this.integer(),
      isAwaited: this.flag(),
      origin: this.integer(),
      gaps: this.list(() => ({ offset: this.integer(), number: this.integer(), length: this.integer() })),
      rest: this.range(),
    }),
    readOwn: () => ({
      type: "readOwn",
      id: { origin: this.integer(), number: this.integer() },
      end: this.entryId(),
      at: this.integer(),
    }),
    offer: () => ({ type: "offer", number: this.integer(), epoch: this.integer(), keys: this.list(this.keyName) }),
    wanted: () => ({
      type: "wanted",
      number: this.integer(),
      epoch: this.integer(),
      indexes: this.list(() => this.integer()),
    }),
    catchup: () => ({
      type: "catchup",
      number: this.integer(),
      epoch: this.integer(),
      epochs: this.list(this.epochStart),
      after: this.integer(),
      base: this.optional(this.base),
      entries: this.list(this.entry),
      applyAfter: this.integer(),
      copies: this.list(this.effect),
      hasAllKeys: this.flag(),
      isLast: this.flag(),
      isConsistent: this.flag(),
      round: this.integer(),
      end: this.integer(),
      dataBytes: this.optional(() => this.integer()),
      shared: this.optional(() => this.integer()),
      omitsBacklog: this.optional(() => this.flag()),
    }),
    copy: () => ({
      type: "copy",
      number: this.integer(),
      epoch: this.integer(),
      after: this.integer(),
      copies: this.list(this.effect),
      isLast: this.flag(),
      round: this.integer(),
      parts: this.optional(() => this.list(() => ({ name: this.keyName(), bytes: this.bytes(), isLast: this.flag() }))),
    }),
    reads: () => ({ type: "reads", keys: this.bytes() }),
    shared: () => ({ type: "shared", epoch: this.integer(), position: this.integer(), received: this.integer() }),
    pull: () => ({
      type: "pull",
      epoch: this.integer(),
      number: this.integer(),
      version: this.list(this.entryId),
      isCommitted: this.flag(),
      takesParts: this.optional(() => this.flag()),
    }),
    barrier: () => ({ type: "barrier", epoch: this.integer(), number: this.integer() }),
    lease: () => ({ type: "lease", epoch: this.integer(), number: this.integer(), ms: this.integer() }),
    leased: () => ({ type: "leased", epoch: this.integer(), number: this.integer(), ms: this.integer() }),
    receipt: () => ({
      type: "receipt",
      datacenter: this.integer(),
      epoch: this.integer(),
      version: this.list(() => this.entryId()),
    }),
    barrierEnd: () => ({
      type: "barrierEnd",
      epoch: this.integer(),
      number: this.integer(),
      version: this.list(this.entryId),
    }),
    pulled: () => ({
      type: "pulled",
      epoch: this.integer(),
      number: this.integer(),
      entries: this.list(this.entry),
    }),
    copied: () => ({
      type: "copied",
      epoch: this.integer(),
      number: this.integer(),
      copies: this.list(this.effect),
      overwrittenAt: this.list(() => this.integer()),
      claims: this.list(() => this.integer()),
      needsSweep: this.optional(() => this.flag()),
      parts: this.optional(() => this.list(this.effect)),
      isChanged: this.list(() => this.optional(() => this.flag())),
      version: this.list(this.entryId),
      isLast: this.flag(),
      hasAllKeys: this.flag(),
      timestamp: this.integer(),
    }),
  };

  message(): Message {
    return this.#of<Message>(Object.values(this.#messages));
  }
  #of<T>(creators: readonly (() => T)[]): T {
    return creators[this.#random.below(creators.length)]!();
  }
}
