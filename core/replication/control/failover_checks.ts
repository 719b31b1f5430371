/** Decides which requests, records and entries the rules with successors concern (docs/internals/failover.md). */
import { after, type EntryVerdict, failsOver, groupOf, judgeEntry, tagOf, writerOf } from "../../contracts/failover.ts";
import { type HomeRule, HomeTable, MERGED } from "../../contracts/homes.ts";
import { type ClientCommand, CommandKind, type Effect, type KeyName, StepKind } from "../../effects/effect.ts";
import { LOCKS_DATABASE, tagIn } from "../../effects/locks.ts";
import type { Entry } from "../../effects/log_entry.ts";
import { isPseudo } from "../../effects/message_effect.ts";
import { ANY_KEY } from "../../effects/replica_datastore.ts";
import { HomeFinder, TwoHomes } from "../../frontend/home_finder.ts";
import type { Protocol } from "../../frontend/protocol.ts";
import type { Request } from "../../pipeline/request.ts";
import { databasesOf } from "../log/merge.ts";
import type { FailoverHost, Guard } from "../replica/base/home_host.ts";

export interface FailoverCheckParts {
  readonly protocol: Pick<Protocol, "findKeys" | "extentOf">;
  datacenter(): string;
  /** Undefined for a command of the node itself. */
  parse(command: ClientCommand): Request | undefined;
  markGaps(): void;
}

/** The other kinds are the nodes' own, or reveal nothing that a later request doesn't check. */
const OF_CLIENTS: ReadonlySet<CommandKind> = new Set(
  [CommandKind.Read, CommandKind.Write, CommandKind.Block, CommandKind.BlockAgain, CommandKind.Cancel],
);

export class FailoverChecks implements FailoverHost {
  readonly version: string;
  readonly witnesses: readonly string[];
  readonly isInRound: boolean;
  readonly records: FailoverHost["records"];
  readonly #parts: FailoverCheckParts;
  readonly #own: string;
  /** The rules with a writer, by their tags, and a table in which all other keys are merged. */
  readonly #rules: ReadonlyMap<string, HomeRule>;
  readonly #table: HomeTable;
  readonly #finder: HomeFinder;

  constructor(table: HomeTable, parts: FailoverCheckParts) {
    const own = this.#own = parts.datacenter();
    const rules = table.rules.filter((rule) => writerOf(rule) !== undefined);
    this.#parts = parts;
    this.#rules = new Map(rules.map((rule) => [tagOf(rule), rule]));
    this.#table = new HomeTable(
      table.rules.map((rule) => rules.includes(rule) ? rule : { ...rule, home: MERGED, isMoving: false }),
    );
    this.#finder = new HomeFinder(parts.protocol);
    this.version = JSON.stringify(
      rules.map(({ at, failover, isMoving, closure }) => [at, failover!.by, isMoving, closure]),
    );
    this.isInRound = rules.some((rule) => failsOver(rule) && rule.isMoving && rule.closure !== "isolated");
    const served = rules.find((rule) => failsOver(rule) && writerOf(rule) === own);
    this.witnesses = served === undefined ? [] : after(own, groupOf(served));
    this.records = new Map(this.#rules.entries().map(([tag, rule]) => [tag, useOfRecords(rule, own)]));
  }

  guardOf(command: ClientCommand): Guard | undefined {
    const { kind, step } = command;
    if (step !== undefined) return this.#guardOfStep(step);
    if (!OF_CLIENTS.has(kind)) return undefined;
    const rule = this.#find(command);
    if (rule !== undefined) return this.#guardBy(rule);
    // A script may use keys that it doesn't name, unless its datastore refuses them because they are closed.
    const mayUseAny = this.#finder.hasScript && this.#rules.values().some((one) => this.#guardBy(one) === "witnessed");
    return mayUseAny ? "witnessed" : undefined;
  }
  mayHaveUsedLost(command: ClientCommand): boolean {
    if (command.step !== undefined || !OF_CLIENTS.has(command.kind)) return false;
    const own = this.#own;
    const isLost = (rule: HomeRule) =>
      rule.failover!.stale.includes(own) ||
      (writerOf(rule) === own && rule.isMoving && (rule.closure === "isolated" || rule.skipped.includes(own)));
    return this.#rules.values().some(isLost) && this.#find(command) === undefined && this.#finder.hasScript;
  }
  #guardBy({ home, isMoving }: HomeRule): Guard {
    return !isMoving && home === this.#own ? "witnessed" : "closed";
  }
  #guardOfStep({ kind, transaction, keys }: NonNullable<ClientCommand["step"]>): Guard | undefined {
    if (kind === StepKind.Wake) return undefined;
    const tag = tagIn(transaction);
    if (tag === undefined) return this.tagFor(this.#own, keys) === undefined ? undefined : "closed";
    const rule = this.#rules.get(tag);
    if (rule === undefined || writerOf(rule) !== this.#own || rule.closure !== undefined) return "closed";
    // A round waits for the transactions that have their locks.
    if (rule.isMoving && (keys.length > 0 || rule.skipped.includes(this.#own))) return "closed";
    return failsOver(rule) ? "witnessed" : undefined;
  }
  follows(command: ClientCommand): boolean {
    if (command.step !== undefined || !OF_CLIENTS.has(command.kind)) return false;
    // Other keys may have another home by now, or need the latest writes of the client's own datacenter.
    return this.#find(command) !== undefined && !this.#finder.usesMerged;
  }
  #find(command: ClientCommand): HomeRule | undefined {
    const request = this.#parts.parse(command);
    this.#finder.hasScript = this.#finder.usesMerged = false;
    const found = request && this.#finder.find(request, this.#table);
    const watched = command.watched?.keys.map((key) => this.#table.ofName(key)).find((rule) => rule !== undefined);
    return found instanceof TwoHomes ? found.first : found ?? watched;
  }
  tagFor(home: string, keys: readonly KeyName[]): string | undefined {
    const isAny = keys.some(({ database }) => database === ANY_KEY.database);
    const rules = isAny ? this.#rules.values() : keys.values().map((key) => this.#table.ofName(key));
    const rule = rules.find((rule) => rule !== undefined && writerOf(rule) === home && (!isAny || !rule.isMoving));
    return rule && tagOf(rule);
  }
  isClosed(tag: string): boolean {
    return this.#rules.get(tag)?.isMoving === true;
  }

  judge({ effects, request }: Entry, origin: string, sender: string): EntryVerdict {
    const passage = { origin, sender, receiver: this.#own };
    const verdictOf = (rule: HomeRule | undefined) => rule === undefined ? "take" : judgeEntry(rule, passage);
    if (this.#rules.values().every((rule) => verdictOf(rule) === "take")) return "take";
    // An entry without changes names no keys, but its reply would answer a retry.
    const rules = effects.length === 0 && request !== undefined
      ? [...this.#rules.values()]
      : effects.flatMap((effect) => this.#rulesOf(effect));
    const verdicts = new Set(rules.map(verdictOf));
    return verdicts.has("wait") ? "wait" : verdicts.has("void") ? "void" : "take";
  }
  #rulesOf(effect: Effect): readonly (HomeRule | undefined)[] {
    const { database, keys } = effect;
    if (database === LOCKS_DATABASE) return [this.#rules.get(tagIn(keys[0]!) ?? "")];
    if (keys.length > 0) return isPseudo(effect) ? [] : keys.map((key) => this.#table.ofName({ database, key }));
    const databases = databasesOf(effect);
    return this.#table.within(databases.length > 0 ? databases : "all");
  }
  isStale(datacenter: string): boolean {
    return this.#rules.values().some(({ failover }) => failover!.stale.includes(datacenter));
  }
  hasStale(key: KeyName): boolean {
    return (this.#table.ofName(key)?.failover?.stale.length ?? 0) > 0;
  }
  isDeposed(datacenter: string): boolean {
    return this.#rules.values().some((rule) =>
      rule.isMoving && writerOf(rule) === datacenter && rule.skipped.includes(datacenter)
    );
  }
  markGaps(): void {
    if (this.#rules.values().some((rule) => failsOver(rule) && writerOf(rule) !== this.#own)) this.#parts.markGaps();
  }
}

function useOfRecords(rule: HomeRule, datacenter: string): "runs" | "keeps" | "drops" {
  if (writerOf(rule) === datacenter) return "runs";
  // The round may return to a state in which this datacenter needs them.
  return rule.failover!.stale.includes(datacenter) && rule.closure !== "frozen" ? "drops" : "keeps";
}
