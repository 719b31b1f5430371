/**
 * Drops deleted users and removed rules for homes, which would otherwise be stored and sent for ever. One node sends
 * its changes to all nodes of all datacenters, and merges theirs. Each of them stamps its later changes after those
 * that it was sent. So the caller then has every change up to the latest one that it has sent, and that time can stand
 * in for the deletions (user_changes.ts, `KEPT_HOMES`). While a node is away, nothing is dropped.
 */
import type { Definition, StateLinks } from "../../contracts/cluster_state.ts";
import { concernsHomes, HOME, isRemoved, KEPT_HOMES, ruleOf } from "../../contracts/homes.ts";
import type { Clock } from "../../system/clock.ts";
import type { Answer, Changes, StateCalls } from "./state_calls.ts";
import type { SharedUsers } from "./users.ts";

/** The pause before a round, so that many deletions share it. */
const PAUSE_MS = 5_000;
const CALL_MS = 10_000;

export interface DeletionParts {
  readonly links: Pick<StateLinks, "nodes">;
  readonly calls: Pick<StateCalls, "ask">;
  readonly clock: Pick<Clock, "now">;
  readonly users: Pick<SharedUsers, "droppable" | "drop" | "latest">;
  readonly state: {
    readonly digest: string;
    changesFrom(from: number): Changes;
    merge(changes: Changes): void;
    putHome(definition: Definition): boolean;
    store(): boolean;
    isStored(): Promise<boolean>;
  };
  /** True while this node changes a home, whose time it may have chosen already. */
  isChangingHome(): boolean;
}

export class Deletions {
  readonly #parts: DeletionParts;
  /** When the next round may begin; Infinity during one. */
  #dueAt = 0;
  /** The digest of the last state that had nothing to drop. */
  #settled = "";

  constructor(parts: DeletionParts) {
    this.#parts = parts;
  }

  /** To be called a few times per second. */
  update(): void {
    const { clock } = this.#parts;
    if (clock.now() < this.#dueAt) return;
    this.#dueAt = Infinity;
    void this.#runRound().finally(() => this.#dueAt = clock.now() + PAUSE_MS);
  }
  async answer(changes: Changes): Promise<Answer> {
    const { state, users, isChangingHome } = this.#parts;
    if (isChangingHome()) return { agrees: false };
    state.merge(changes);
    const answer = { changes: this.#changes, droppable: users.droppable };
    return { ...answer, agrees: state.store() && await state.isStored() };
  }

  /** Without libraries and indexes, which can be large. */
  get #changes(): Changes {
    const changes = this.#parts.state.changesFrom(0);
    return { ...changes, definitions: changes.definitions.filter(concernsHomes) };
  }
  async #runRound(): Promise<void> {
    const { links, calls, state, users } = this.#parts;
    const nodes = links.nodes();
    const [first] = nodes.toSorted((a, b) => a.name < b.name ? -1 : 1);
    if (first!.peer !== undefined || nodes.some(({ isUp }) => !isUp)) return;
    const { digest } = state;
    if (digest === this.#settled) return;
    const [changes, { droppable, latest }] = [this.#changes, users];
    if (droppable.length > 0 || changes.definitions.some(isRemovedRule)) {
      const answers = await calls.ask(nodes, () => ({ type: "settle", changes }), () => CALL_MS);
      if (links.nodes().some(({ name }) => answers.get(name)?.agrees !== true)) return;
      for (const answer of answers.values()) state.merge(answer.changes!);
      const names = answers.values().reduce((all, one) => all.intersection(new Set(one.droppable)), new Set(droppable));
      if (names.size > 0) users.drop([...names], latest, nodes.length === 1);
      const record = keptHomes(changes.definitions, this.#changes.definitions);
      if (record !== undefined) state.putHome(record);
    }
    this.#settled = digest;
  }
}

/** The record that drops the removed rules. All nodes have been `sent` some rules, and have answered with `merged`. */
function keptHomes(sent: readonly Definition[], merged: readonly Definition[]): Definition | undefined {
  const at = Math.max(...sent.map((change) => change.at));
  const isDropped = (change: Definition) => isRemovedRule(change) && change.at <= at;
  if (!merged.some(isDropped)) return undefined;
  // The end of a removal has the time of its beginning, so the next record might be no later than this one.
  if (merged.some((change) => change.kind === HOME && ruleOf(change).isMoving)) return undefined;
  const kept = merged.filter((change) => change.kind === HOME && !isDropped(change)).map(({ name }) => name);
  return { kind: KEPT_HOMES, name: "", value: JSON.stringify(kept), at };
}

function isRemovedRule(change: Definition): boolean {
  return change.kind === HOME && isRemoved(ruleOf(change));
}
