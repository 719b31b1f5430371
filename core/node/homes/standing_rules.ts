/**
 * Adds the rules that no command has asked for (docs/internals/homes.md):
 *
 *     the option `merge` names keys that have no rule                 they are merged
 *     a standard cluster is about to admit a second datacenter        the first is the home of all keys
 *     a standard cluster has several, and no rule for all keys        all keys are merged, as they have been
 *
 * None replaces a rule. Each is stamped just after the rules that this node knows, so it loses against any command that
 * this node hasn't heard of yet.
 */
import { Feature } from "../../contracts/cluster_version.ts";
import { definitionOf, type HomeKeys, isRemoved, MERGED, ruleNameOf } from "../../contracts/homes.ts";
import type { Replication } from "../../replication/replication.ts";
import type { ClusterState } from "../settings/cluster_state.ts";
import type { HomeMoves } from "./home_moves.ts";
import type { Homes } from "./homes.ts";

const ALL: HomeKeys = { type: "all" };
/** The pause after a move for the option, which fails while a datacenter is unreachable. */
const RETRY_MS = 10_000;
const STORE_MS = 2_000;

export interface RuledNode {
  readonly options: {
    readonly merged?: readonly HomeKeys[] | undefined;
    readonly data?: { readonly joined?: unknown };
  };
  readonly logs: Pick<Replication, "routing" | "version">;
  readonly settings: {
    readonly state:
      | Pick<ClusterState, "isActive" | "isSettled" | "isComplete" | "latestHome" | "putHome" | "nodes" | "ask">
      | undefined;
  };
  readonly homes: Pick<Homes, "table" | "ruleNamed">;
  readonly homeMoves: Pick<HomeMoves, "change" | "isChanging">;
}

export class StandingRules {
  readonly #node: RuledNode;
  #movesAt = 0;

  constructor(node: RuledNode) {
    this.#node = node;
  }

  /** To be called a few times per second. */
  update(now: number): void {
    const { options, logs: { routing }, homeMoves } = this.#node;
    if (!this.#mayMerge) return;
    this.#mergeAtOnce();
    const missing = options.merged?.find(this.#lacksRule);
    if (missing !== undefined && now >= this.#movesAt && !homeMoves.isChanging) {
      this.#movesAt = now + RETRY_MS;
      void homeMoves.change({ keys: missing, home: MERGED, isForced: false }, "the option merge")
        .then((outcome) => "failure" in outcome || (this.#movesAt = 0));
    }
    const isSpread = routing.isAgreed &&
      routing.topology.voters.some(({ datacenter }, _, [first]) => datacenter !== first!.datacenter);
    if (isSpread && options.data?.joined !== undefined && this.#lacksRule(ALL)) this.#put(ALL, MERGED);
  }
  /**
   * To be called before a cluster whose members are all in `first` admits a node of another datacenter. Resolves with
   * the reason why it can't yet.
   */
  async prepareSecondDatacenter(first: string): Promise<string | undefined> {
    const { logs, settings: { state } } = this.#node;
    if (state === undefined || logs.version.hasLeaderlessMember) return undefined;
    if (!state.isActive || !state.isComplete) return "the cluster is starting";
    if (this.#mayMerge) this.#mergeAtOnce();
    else if (this.#node.options.merged?.some(this.#lacksRule)) return "the option merge needs the cluster version 0.8";
    if (this.#lacksRule(ALL)) this.#put(ALL, first);
    // The rule precedes the call. Each node that has it sends it to the new node before anything else.
    const nodes = state.nodes.filter(({ datacenter }) => datacenter === first);
    const answers = await state.ask(nodes, { type: "homes", definitions: [] }, STORE_MS);
    const isStored = 2 * nodes.filter(({ name }) => answers.get(name)?.agrees).length > nodes.length;
    return isStored ? undefined : `most nodes of ${first} must first store where requests run`;
  }

  get #mayMerge(): boolean {
    const { logs, settings: { state } } = this.#node;
    return state !== undefined && state.isSettled && state.isComplete && logs.version.allows(Feature.MergeRules);
  }
  /** While no key has a home, a rule that merges needs no move. */
  #mergeAtOnce(): void {
    const { options: { merged = [] }, homes } = this.#node;
    for (const keys of merged) if (!homes.table.hasHomes && this.#lacksRule(keys)) this.#put(keys, MERGED);
  }
  readonly #lacksRule = (keys: HomeKeys): boolean => {
    const rule = this.#node.homes.ruleNamed(ruleNameOf(keys));
    return rule === undefined || isRemoved(rule);
  };
  /** If two nodes disagree, the home wins. */
  #put(keys: HomeKeys, home: string): void {
    const state = this.#node.settings.state!;
    const at = state.latestHome + (home === MERGED ? 1 : 2);
    state.putHome(definitionOf({ keys, home, isMoving: false, skipped: [], at }));
  }
}
