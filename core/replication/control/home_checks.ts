/** Decides which requests the primaries of this node may run, by the rules for homes. */
import { awayKeysBy } from "../../contracts/away_keys.ts";
import { writerOf } from "../../contracts/failover.ts";
import { type HomeRule, HomeTable } from "../../contracts/homes.ts";
import { Residency } from "../../contracts/residency.ts";
import type { ClientCommand, KeyName } from "../../effects/effect.ts";
import type { Entry } from "../../effects/log_entry.ts";
import { ANY_KEY, type AwayKeys } from "../../effects/replica_datastore.ts";
import { emptiesKeys, HomeFinder, type RequestHome, TwoHomes } from "../../frontend/home_finder.ts";
import type { Protocol, RequestParser } from "../../frontend/protocol.ts";
import { type Request, Routing } from "../../pipeline/request.ts";
import { type FailoverCheckParts, FailoverChecks } from "./failover_checks.ts";
import type { HomeHost } from "../replica/base/home_host.ts";

export type HomeProtocol = Pick<Protocol, "findKeys" | "extentOf" | "createRequestParser">;

export interface HomeCheckParts extends Pick<FailoverCheckParts, "markGaps"> {
  readonly protocol: HomeProtocol;
  /** The datacenter whose logs this node uses. */
  datacenter(): string;
  /** Called for each write that a datacenter had accepted for keys whose home was moved without it. */
  onLateWrite(rule: HomeRule, datacenter: string): void;
}

export class HomeChecks implements HomeHost {
  readonly hasMerged: boolean;
  readonly coversAllKeys: boolean;
  readonly mergesKeys: boolean;
  readonly isUnasked: boolean;
  readonly failover: FailoverChecks | undefined;
  readonly residency: Residency | undefined;
  readonly #table: HomeTable;
  /** The rules after the running moves. */
  readonly #next: HomeTable;
  readonly #parts: HomeCheckParts;
  readonly #finder: HomeFinder;
  readonly #parser: RequestParser;
  readonly #awayFrom: ReturnType<typeof awayKeysBy>;

  constructor(table: HomeTable, parts: HomeCheckParts) {
    this.#table = table;
    this.residency = Residency.of(table);
    this.hasMerged = table.hasMerged;
    this.coversAllKeys = !table.hasMerged &&
      table.rules.every((rule) => !rule.isMoving || masterIn(rule) !== undefined);
    this.mergesKeys = !this.coversAllKeys || table.rules.some((rule) => masterIn(rule) === undefined);
    this.isUnasked = table.rules.some(({ closure }) => closure === "unasked");
    this.#next = new HomeTable(table.rules.map((rule) => ({ ...rule, isMoving: false })));
    this.#awayFrom = awayKeysBy(table);
    this.#parts = parts;
    this.#finder = new HomeFinder(parts.protocol);
    this.#parser = parts.protocol.createRequestParser({ maxRequestBytes: Infinity });
    const hasWriter = table.rules.some((rule) => writerOf(rule) !== undefined);
    const parse = (command: ClientCommand) => command.request ?? this.#parse(command);
    this.failover = hasWriter ? new FailoverChecks(table, { ...parts, parse }) : undefined;
  }

  hasOnlyCopies(datacenter: string): boolean {
    const isElsewhere = (rule: HomeRule) => ![rule.home, masterIn(rule)].includes(datacenter);
    return !this.mergesKeys && !this.isUnasked && this.#table.rules.every(isElsewhere);
  }
  serves(command: ClientCommand): boolean {
    if (command.watched?.keys.some((key) => !this.servesKey(key))) return false;
    const request = command.request ?? this.#parse(command);
    if (request === undefined) return true;
    const home = this.#finder.find(request, this.#table);
    return this.#isHere(home) || (home instanceof TwoHomes && emptiesKeys(request));
  }
  ruleOf(command: ClientCommand): HomeRule | undefined {
    const request = command.request ?? this.#parse(command);
    const found = request && this.#finder.find(request, this.#table);
    return found instanceof TwoHomes
      ? found.first
      : found ?? (command.watched && this.#table.ofName(command.watched.keys[0]!));
  }
  /** Undefined for an empty command, and for those of the node itself that only its datastore understands. */
  #parse({ bytes, start, end, database }: ClientCommand): Request | undefined {
    const parser = this.#parser;
    parser.reset();
    if (start === end || parser.parse(bytes, start, end) < 0) return undefined;
    parser.request.database = database;
    return parser.request;
  }
  servesKey(key: KeyName): boolean {
    return key.database === ANY_KEY.database || this.#isHere(this.#table.ofName(key));
  }
  #isHere(home: RequestHome): boolean {
    return home === undefined ||
      (!(home instanceof TwoHomes) && !home.isMoving && home.home === this.#parts.datacenter());
  }
  isMoving(key: KeyName): boolean {
    const rules = key.database === ANY_KEY.database ? this.#table.rules : [this.#table.ofName(key)];
    return rules.some((rule) => rule?.isMoving && (rule.closure ?? "frozen") === "frozen");
  }

  awayFrom(datacenter = this.#parts.datacenter(), withMerged = false): AwayKeys | undefined {
    return this.#awayFrom(datacenter, withMerged);
  }
  homeOf(key: KeyName): string | undefined {
    const rule = this.#table.ofName(key);
    return rule === undefined || rule.isMoving ? undefined : rule.home!;
  }
  presumedHomeOf(key: KeyName): string | undefined {
    const rule = this.#table.ofName(key);
    return rule?.closure === "unasked" ? rule.home! : this.homeOf(key);
  }
  masterOf(key: KeyName): "here" | "away" | undefined {
    const rule = this.#table.ofName(key);
    const master = rule && masterIn(rule);
    return master === undefined ? undefined : master === this.#parts.datacenter() ? "here" : "away";
  }
  willBeHomeOf(key: KeyName): boolean {
    return this.#next.ofName(key)?.home === this.#parts.datacenter();
  }
  mayUseOthers(command: ClientCommand): boolean {
    const request = command.request ?? this.#parse(command);
    return request?.command.routing === Routing.SameOwner;
  }

  onMerged(entries: readonly Entry[], datacenterOf: (entry: Entry) => string): void {
    const isForcedHere = (rule: HomeRule | undefined) =>
      rule !== undefined && masterIn(rule) === undefined && rule.skipped.length > 0 &&
      rule.home === this.#parts.datacenter();
    if (!this.#table.rules.some(isForcedHere)) return;
    for (const entry of entries.filter(({ request }) => request !== undefined)) {
      const from = datacenterOf(entry);
      const rule = entry.effects.flatMap(({ keys, database }) =>
        keys.map((key) => this.#table.ofName({ key, database }))
      )
        .find((rule) => isForcedHere(rule) && rule!.skipped.includes(from));
      if (rule !== undefined) this.#parts.onLateWrite(rule, from);
    }
  }
}

/** The datacenter whose values of the rule's keys win every conflict; undefined if there is none. */
function masterIn(rule: HomeRule): string | undefined {
  const writer = writerOf(rule);
  if (writer !== undefined) return rule.skipped.includes(writer) ? rule.home ?? undefined : writer;
  return (rule.isMoving && rule.closure === undefined) || rule.skipped.length > 0 ? undefined : rule.home!;
}
