/**
 * Replicates all state that isn't a key: settings, credentials, users and definitions. Every node has all of it, and
 * stores it in its node file, or else in its cluster map.
 *
 * - A change takes a turn, which needs a majority of its datacenter (turns.ts).
 * - Two nodes compare digests when they connect and after a change, and merge their states if those differ. So a change
 *   reaches the nodes that were down, that join later, or that are in another datacenter.
 * - The protocol's keeper makes the datastore match the definitions.
 *
 * A leaderless cluster, and a static one before `Feature.StaticState`, spread changes without a quorum, in reports and
 * broadcasts, and send changes of definitions straight to the datastores.
 */
import { isEmbedded } from "../../contracts/datastore.ts";
import { createHash } from "node:crypto";
import type {
  Definition,
  DefinitionHost,
  DefinitionKeeper,
  StateChange,
  StateChanges,
  StateLinks,
  StateNode,
  StoredState,
  Turn,
} from "../../contracts/cluster_state.ts";
import type { Credential } from "../../contracts/credential.ts";
import { EVICTED, type EvictionMarks, markOf } from "../../contracts/eviction_marks.ts";
import { concernsHomes, hasHomes } from "../../contracts/homes.ts";
import type { Setting } from "../../contracts/setting.ts";
import { nextStamp } from "../../contracts/precedence.ts";
import type { Replica } from "../../contracts/replica.ts";
import { type Activity, REST, type Rest, restOf } from "../../contracts/resting.ts";
import { labelOf } from "../../contracts/users.ts";
import { Failure, FailureKind, Reply } from "../../pipeline/reply.ts";
import type { Request } from "../../pipeline/request.ts";
import type { Session } from "../../pipeline/session.ts";
import type { Clock } from "../../system/clock.ts";
import type { Logger } from "../../system/logger.ts";
import { DEFINITION_BYTES_MAX, Definitions } from "./definitions.ts";
import { Deletions } from "./deletions.ts";
import {
  type Answer,
  type Answers,
  type Call,
  type Changes,
  type HomeCall,
  isHomeCall,
  noticeOf,
  StateCalls,
} from "./state_calls.ts";
import { Turns } from "./turns.ts";
import type { SharedUsers } from "./users.ts";

const CALL_MS = 10_000;
/** How long a turn waits for a voter to learn the state. It is shorter than the wait for a promise. */
const LEARN_MS = 1_000;

const noDatastore = new Failure(FailureKind.NotConnected, "Storage", "This node's datastore doesn't answer");
const tooLarge = new Failure(
  FailureKind.Overloaded,
  "Dynomite",
  `Function libraries and search indexes are limited to ${DEFINITION_BYTES_MAX / 2 ** 20} MB; delete some first`,
  undefined,
  false,
);

export interface StateParts {
  /** See cluster_settings.ts. */
  readonly settings: {
    readonly all: readonly Setting[];
    readonly credentials: { readonly all: readonly Credential[] } | undefined;
    readonly users: Pick<SharedUsers, "changes" | "digest" | "latest" | "receive" | "droppable" | "drop">;
    readonly applying: Promise<unknown>;
    merge(changes: Changes): void;
    write(): boolean;
  };
  readonly stored: StoredState | undefined;
  readonly links: StateLinks;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Identifies this process. */
  readonly id: string;
  /** True if the cluster has agreed on a version in which all its members have the state. */
  isAllowed(): boolean;
  /** True if the cluster version allows `Feature.DroppedDeletions`. */
  mayDropDeletions(): boolean;
  /** True if a member is known to lack the state, because of its release or its kind of replication. */
  hasMemberWithout(): boolean;
  /** Resolves to true once the changes that `settings.write` accepted are stored. */
  flush(): Promise<boolean> | boolean;
  readonly datastore: Pick<Replica, "send" | "up"> & {
    readonly keyCount?: unknown;
    readonly sessions?: number;
    readonly logDatastore?: { readonly restarts: number } | undefined;
  };
  /** False while the datastore may belong to another cluster. */
  mayUseDatastore(): boolean;
  /** The users in effect, as the lines of an ACL file. */
  userLines(): readonly string[];
  /** Disconnects the clients that changed users no longer allow. */
  onUsersChanged(): void;
  tagOf: DefinitionHost["tagOf"];
  createKeeper(host: DefinitionHost): DefinitionKeeper | undefined;
  /** Called with all definitions that concern homes as soon as one has changed. `text` must reach each peer before any other message. */
  useHomes(definitions: readonly Definition[], text: string): void;
  /** Like `useHomes`, if no rule has changed. */
  setPreamble(text: string): void;
  answerHome(call: HomeCall): Promise<Answer>;
  isChangingHome(): boolean;
  activity(): Activity;
}

export class ClusterState implements StateChanges, EvictionMarks {
  /** See `StoredState.purged`. */
  purged: readonly number[];
  repair: StoredState["repair"];
  readonly #parts: StateParts;
  readonly #definitions = new Definitions();
  readonly #applied: Map<string, string>;
  /** The datacenters that have a mark among the definitions. */
  readonly #evicted = new Set<string>();
  readonly #rests = new Map<string, Rest>();
  readonly #calls: StateCalls;
  readonly #turns: Turns;
  readonly #deletions: Deletions;
  readonly #keeper: DefinitionKeeper | undefined;
  /** `voting`: this node has had all acknowledged changes. */
  #stage: "unused" | "learning" | "voting";
  /** False if the last attempt to write the node file has failed. */
  #isStored = true;
  /** While learning: the peers whose changes this node has merged. */
  readonly #merged = new Set<number>();
  /** The peers that have had this node's state since it last changed, or are being asked. */
  readonly #inSync = new Set<number>();
  #hasChanged = false;
  /** The keeper's last run, when it began, and the state of the datastore then. */
  #run = { done: Promise.resolve(false), at: -Infinity, digest: "", sessions: 0, restarts: 0 };
  #runCount = 0;

  constructor(parts: StateParts) {
    const { stored, links, clock, id } = this.#parts = parts;
    this.#stage = stored === undefined ? "unused" : stored.isComplete ? "voting" : "learning";
    this.#definitions.merge(stored?.definitions ?? []);
    this.#applied = new Map(Object.entries(stored?.applied ?? {}));
    this.purged = stored?.purged ?? [];
    this.repair = stored?.repair;
    this.#calls = new StateCalls({ links, clock, answer: (call, peer) => this.#answer(call, peer) });
    this.#turns = new Turns({ links, clock, id, calls: this.#calls, state: this });
    const { settings: { users }, isChangingHome } = parts;
    this.#deletions = new Deletions({ links, clock, users, isChangingHome, calls: this.#calls, state: this });
    this.#keeper = parts.createKeeper({
      logger: parts.logger,
      isEmbedded: isEmbedded(parts.datastore),
      applied: this.#applied,
      tagOf: parts.tagOf,
      valuesOf: (kind) => this.#definitions.valuesOf(kind),
      put: (kind, name, value) => {
        const stamp = nextStamp(this.#definitions.changeOf(kind, name), this.timeOfChange, value === null);
        this.#definitions.merge([{ kind, name, value, ...stamp }]);
        this.onChanged();
      },
      adopt: (kind, name, value) => void (this.#definitions.merge([{ kind, name, value, at: 0 }]) && this.onChanged()),
      run: (request) =>
        new Promise((resolve) =>
          parts.datastore.send(request, {
            onReply: (_, reply) => (resolve(Reply.of(reply.copyBytes(), reply.kind)), true),
            onFailure: () => resolve(undefined),
          }, 0)
        ),
    });
  }

  /**
   * True if changes take turns. A node that has begun to use them continues while its first peers agree on the cluster
   * version, because a change that bypassed the state would be undone.
   */
  get isActive(): boolean {
    if (this.#stage === "unused" && this.#parts.isAllowed() && !this.#parts.hasMemberWithout()) {
      this.#stage = "learning";
    }
    return this.#stage !== "unused";
  }
  /** True if no member can lack the state any more. Homes and read leases rely on all of them. */
  get isSettled(): boolean {
    return this.isActive && this.#parts.isAllowed();
  }
  /** The time for a new change, in Unix ms. */
  get timeOfChange(): number {
    return this.#turns.ballot ?? Math.floor(this.#parts.clock.wall());
  }
  get stored(): StoredState | undefined {
    const { isComplete } = this;
    const [users, definitions] = [this.#parts.settings.users.changes, this.#definitions.all];
    const [applied, purged] = [Object.fromEntries(this.#applied), this.purged.length > 0 && { purged: this.purged }];
    const repair = this.repair && { repair: this.repair };
    return this.isActive ? { users, definitions, isComplete, applied, ...purged, ...repair } : undefined;
  }

  /** To be called at the start, when the configured users are loaded, and before any peer is connected. */
  restore(): void {
    const { settings, stored } = this.#parts;
    if (stored !== undefined) settings.users.receive(stored.users, "the node file");
    this.#useHomes();
  }
  /** Merges the state in the cluster map. A server may return that after peers have connected. */
  adopt({ definitions, applied, isComplete, purged = this.purged, repair }: StoredState): void {
    this.purged = purged;
    this.repair ??= repair;
    if (this.#stage !== "voting") this.#stage = isComplete ? "voting" : "learning";
    for (const [label, note] of Object.entries(applied)) this.#applied.set(label, note);
    this.#mergeDefinitions(definitions);
  }

  // ---- Homes
  /**
   * Changes the rule of a home. That takes no turn, because it needs the majorities of all datacenters, which its fence
   * asks (node/homes/home_moves.ts). Returns false if this node has a later change.
   */
  putHome(...definitions: readonly Definition[]): boolean {
    return this.#mergeDefinitions(definitions);
  }
  /** The time of the last change of any rule. */
  get latestHome(): number {
    return Math.max(0, ...this.#definitions.all.filter(concernsHomes).map(({ at }) => at));
  }
  get nodes(): readonly StateNode[] {
    return this.#parts.links.nodes();
  }
  ask(nodes: readonly StateNode[], call: Call, limitMs: number): Promise<Answers> {
    return this.#calls.ask(nodes, () => call, () => limitMs);
  }
  /** A home is stored before this node says anything else, so that no restart makes it serve the keys again. */
  #mergeDefinitions(definitions: readonly Definition[]): boolean {
    const hasNewHome = this.#definitions.merge(definitions.filter(isInPreamble));
    if (!this.#definitions.merge(definitions) && !hasNewHome) return false;
    this.onChanged();
    if (hasNewHome) {
      this.store();
      this.#useHomes();
    }
    return true;
  }
  #useHomes(): void {
    const definitions = this.#definitions.all.filter(isInPreamble);
    for (const { kind, name } of definitions) if (kind === EVICTED) this.#evicted.add(name);
    for (const one of definitions) if (one.kind === REST) this.#rests.set(one.name, restOf(one));
    if (definitions.length > 0) this.#parts.useHomes(definitions, noticeOf({ type: "homes", definitions }));
  }

  /** The records of the datacenters that have been drained. Like rules, they are changed with `putHome`. */
  get rests(): ReadonlyMap<string, Rest> {
    return this.#rests;
  }

  // ---- Eviction
  hasEvicted(datacenter: string): boolean {
    return this.#evicted.has(datacenter);
  }
  markEvicted(datacenter: string): void {
    if (this.#evicted.has(datacenter)) return;
    this.#evicted.add(datacenter);
    this.#definitions.merge([markOf(datacenter)]);
    this.onChanged();
    this.#parts.setPreamble(noticeOf({ type: "homes", definitions: this.#definitions.all.filter(isInPreamble) }));
    // The state may be stored in the datastore, which is running a command.
    queueMicrotask(() => this.store());
  }

  // ---- Changes
  valuesOf(kind: string): ReadonlyMap<string, string | null> {
    return this.#definitions.valuesOf(kind);
  }
  changeOf(request: Request, session: Session, isPartitioned: boolean): StateChange | Failure | undefined {
    const change = this.isActive ? this.#keeper?.changeOf(request, session, isPartitioned) : undefined;
    if (change === undefined || change instanceof Failure || change.via === "node") return change;
    // The datastore's flag for a command that adds data.
    const addedBytes = request.command.denyOom ? request.end - request.start : -Infinity;
    return this.#definitions.byteCount + addedBytes > DEFINITION_BYTES_MAX ? tooLarge : change;
  }
  async begin(isForced: boolean, usesDatastore: boolean): Promise<Turn | Failure> {
    this.#updateStage();
    const turn = await this.#turns.begin(isForced);
    if (turn instanceof Failure || !usesDatastore || await this.#applyDefinitions()) return turn;
    turn.abort();
    return noDatastore;
  }
  async change<T>(isForced: boolean, run: () => T | Promise<T>): Promise<T | Failure> {
    if (!this.isActive) return await run();
    const turn = await this.begin(isForced, false);
    if (turn instanceof Failure) return turn;
    const result = await run();
    return await turn.commit() ?? result;
  }
  /** To be called after any change, whether it was made here or merged. */
  onChanged(): void {
    this.#hasChanged = true;
  }

  // ---- The state, for turns.ts
  get digest(): string {
    const { all, credentials, users } = this.#parts.settings;
    const changes = [...all, ...credentials?.all ?? []].map(({ name, value, at }) => [name, value, at]);
    return shortDigestOf(JSON.stringify([changes, users.digest, this.#definitions.digest]));
  }
  get latest(): number {
    const { all, users } = this.#parts.settings;
    return [...all, ...this.#definitions.all].reduce((latest, { at }) => Math.max(latest, at), users.latest);
  }
  get isComplete(): boolean {
    return this.#stage === "voting";
  }
  changesFrom(from: number): Changes {
    const { all: settings, credentials, users } = this.#parts.settings;
    const definitions = this.#definitions.all.filter(({ at }) => at >= from);
    return { settings, credentials: credentials?.all ?? [], users: users.changes, definitions };
  }
  merge(changes: Changes): void {
    const { settings, onUsersChanged } = this.#parts;
    const { digest } = settings.users;
    settings.merge(changes);
    settings.users.receive(changes.users);
    if (settings.users.digest !== digest) onUsersChanged();
    this.#mergeDefinitions(changes.definitions);
  }
  store(): boolean {
    return this.#isStored = this.#parts.settings.write();
  }
  async isStored(): Promise<boolean> {
    return (this.#isStored || this.store()) && await this.#parts.flush();
  }
  applied(): Promise<unknown> {
    return Promise.all([this.#parts.settings.applying, this.#keepDefinitions()]);
  }

  // ---- Other nodes
  receive(peer: number, text: string): void {
    if (this.#stage === "unused" && !this.#parts.hasMemberWithout()) this.#stage = "learning";
    if (this.#stage !== "unused") this.#calls.receive(peer, text);
  }
  /** To be called when a connection to or from the peer was replaced. */
  opened(peer: number): void {
    this.#calls.opened(peer);
    this.#inSync.delete(peer);
    // The links are in the middle of a change.
    queueMicrotask(() => this.#syncAll());
  }
  async #answer(call: Call, peer: number | undefined): Promise<Answer> {
    if (call.type === "inspect") return { found: await this.#inspect() };
    if (call.type === "activity") return { activity: this.#parts.activity() };
    if (call.type === "settle") return await this.#deletions.answer(call.changes);
    if (call.type === "homes") {
      this.#mergeDefinitions(call.definitions);
      return { agrees: await this.isStored() };
    }
    if (isHomeCall(call)) return await this.#parts.answerHome(call);
    if (call.type === "prepare" && this.#stage === "learning") await this.#learn();
    if (call.type !== "sync") return await this.#turns.answer(call, peer);
    if (call.changes !== undefined) this.merge(call.changes);
    const isEqual = call.digest === this.digest;
    if (isEqual || call.changes !== undefined) this.#onMerged(peer!);
    return { changes: isEqual ? undefined : this.changesFrom(0) };
  }
  #syncAll(): void {
    if (!this.isActive) return;
    for (const node of this.#parts.links.nodes()) {
      if (node.peer !== undefined && node.isUp && !this.#inSync.has(node.peer)) void this.#sync(node, node.peer);
    }
  }
  /** Asks the voters whose state this node lacks, so that it can vote on a change that follows its start at once. */
  async #learn(): Promise<void> {
    const missing = this.#missingVoters.filter(({ isUp }) => isUp);
    const answers = await this.#calls.ask(missing, () => ({ type: "sync", digest: this.digest }), () => LEARN_MS);
    for (const { name, peer } of missing.filter(({ name }) => answers.has(name))) {
      const { changes } = answers.get(name)!;
      if (changes !== undefined) this.merge(changes);
      this.#onMerged(peer!);
    }
    this.#updateStage();
  }
  async #sync(node: StateNode, peer: number): Promise<void> {
    this.#inSync.add(peer);
    const ask = async (changes?: Changes) => {
      const call = { type: "sync", digest: this.digest, changes } as const;
      const answer = (await this.#calls.ask([node], () => call, () => CALL_MS)).get(node.name);
      if (answer === undefined) return void this.#inSync.delete(peer);
      if (answer.changes !== undefined) this.merge(answer.changes);
      this.#onMerged(peer);
      return answer;
    };
    if ((await ask())?.changes !== undefined) await ask(this.changesFrom(0));
  }
  #onMerged(peer: number): void {
    if (this.#stage === "learning") this.#merged.add(peer);
    this.#updateStage();
    void this.#keepDefinitions();
  }
  /** A node that starts empty may have voted before. It needs a peer from every majority that it was a part of. */
  #updateStage(): void {
    if (this.#stage !== "learning") return;
    const missing = this.#missingVoters;
    if (missing.length > 0 && missing.length >= Math.floor((this.#otherVoters.length + 1) / 2)) return;
    this.#stage = "voting";
    this.store();
  }
  get #otherVoters(): readonly StateNode[] {
    return this.#parts.links.nodes().filter(({ isVoter, peer }) => isVoter && peer !== undefined);
  }
  get #missingVoters(): readonly StateNode[] {
    return this.#otherVoters.filter(({ peer }) => !this.#merged.has(peer!));
  }

  /** To be called a few times per second. */
  update(): void {
    if (!this.isActive) return;
    // One member with a wrong option must not end the homes of a cluster that still has its logs.
    if (this.#parts.hasMemberWithout() && !(this.isSettled && hasHomes(this.#definitions.all))) {
      return this.#stopUsing();
    }
    this.#turns.update();
    this.#updateStage();
    if (this.#hasChanged && !this.#turns.isOpen) {
      this.#hasChanged = false;
      this.#inSync.clear();
      this.store();
    }
    this.#syncAll();
    if (this.isComplete && this.isSettled && this.#parts.mayDropDeletions()) this.#deletions.update();
    if (this.#runCount === 0) void this.#keepDefinitions();
  }
  /** A node without the state has joined. Its changes of definitions go straight to the datastores. */
  #stopUsing(): void {
    const { logger, useHomes } = this.#parts;
    if (hasHomes(this.#definitions.all)) logger.warn("dropped the rules for homes: the cluster is leaderless now");
    if (this.#definitions.all.some(isInPreamble)) useHomes([], noticeOf({ type: "homes", definitions: [] }));
    this.#stage = "unused";
    this.#definitions.clear();
    this.#evicted.clear();
    this.#rests.clear();
    this.#applied.clear();
    this.#merged.clear();
    this.store();
  }
  close(): void {
    this.#calls.close();
    this.#turns.close();
  }

  // ---- The datastore
  /** Runs the keeper if that is due. While a turn is open, it would undo the turn's command. */
  #keepDefinitions(): Promise<boolean> {
    const { clock, datastore: { sessions = 0 } } = this.#parts;
    const run = this.#run;
    const isDue = run.digest !== this.#definitions.digest || run.sessions !== sessions ||
      clock.now() - run.at >= (this.#keeper?.periodMs ?? Infinity);
    return isDue && !this.#turns.isOpen ? this.#applyDefinitions() : run.done;
  }
  #applyDefinitions(): Promise<boolean> {
    const { clock, datastore, datastore: { sessions = 0, logDatastore }, mayUseDatastore } = this.#parts;
    const keeper = this.#keeper;
    if (keeper === undefined || !datastore.up || !mayUseDatastore()) return Promise.resolve(false);
    const [last, restarts] = [this.#run, logDatastore?.restarts ?? 0];
    const apply = async () => {
      if (restarts !== last.restarts) this.#applied.clear();
      const before = JSON.stringify([...this.#applied]);
      const isDone = await keeper.apply().finally(() => this.#runCount--);
      if (!isDone) this.#run.at = -Infinity;
      if (JSON.stringify([...this.#applied]) !== before) this.store();
      return isDone;
    };
    const done = this.#runCount++ === 0 ? apply() : last.done.then(apply);
    this.#run = { done, at: clock.now(), digest: this.#definitions.digest, sessions, restarts };
    return done;
  }

  // ---- Verifying
  async #inspect(): Promise<Record<string, string> | undefined> {
    const { settings, userLines } = this.#parts;
    if (this.#keeper !== undefined && !this.#turns.isOpen && !await this.#applyDefinitions()) return undefined;
    const found = [
      ...settings.all.flatMap(({ name, value }) => value === null ? [] : [[`setting ${name}`, value] as const]),
      ...userLines().map((line) => [`user ${line.split(" ")[1]}`, line] as const),
      ...this.#keeper?.found ?? [],
    ];
    return Object.fromEntries(found.map(([label, value]) => [label, shortDigestOf(value)]));
  }
  /** Describes what isn't equal on all nodes that answer, one line each. */
  async findDifferences(): Promise<readonly string[]> {
    if (!this.isActive) return [];
    const answers = await this.#calls.ask(this.#parts.links.nodes(), () => ({ type: "inspect" }), () => CALL_MS);
    const nodes = [...answers].flatMap(([name, { found }]) => found === undefined ? [] : [{ name, found }]);
    const labels = new Set(nodes.flatMap(({ found }) => Object.keys(found)));
    return [...labels].sort().flatMap((label) => {
      const groups = [...Map.groupBy(nodes.toSorted((a, b) => a.name < b.name ? -1 : 1), ({ found }) => found[label])];
      const texts = groups.map(([digest, group], i) =>
        `${digest === undefined ? "missing" : `version ${i + 1}`} at ${group.map(({ name }) => name).join(", ")}`
      );
      return groups.length > 1 ? [`${labelOf([label])}: ${texts.join("; ")}`] : [];
    });
  }
}

/** True for what a node stores at once, and sends to each peer before any other message. */
function isInPreamble(definition: Definition): boolean {
  return concernsHomes(definition) || definition.kind === REST;
}

function shortDigestOf(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 16);
}
