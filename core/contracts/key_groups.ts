/**
 * Keys that an operator keeps together: all keys of a group have one token. Groups are part of the agreed ring
 * (docs/internals/ring-changes.md), and one at a time is formed or dissolved.
 *
 * During that move, each key of the group has two tokens: its own and the group's. The key is then routed by its own
 * token plus `MOVING`, which lies in an extension of the ring above the normal token range. There, one of the two
 * tokens determines the owners, and the other the learners.
 *
 * Automatic groups (automatic_groups.ts) apply to the remaining keys. Several of them can change in one move, and their
 * keys can have any destination. So that move extends the ring by one *turn* for each shard: a key is routed by
 * its current token plus `MOVING` times the turn of its destination.
 */
import { type AutomaticGroups, automaticText, NO_GROUPS } from "./automatic_groups.ts";

export const MOVING = 2 ** 32;
/** Limits the number of groups, because each request compares its keys with all of them. */
export const GROUPS_MAX = 32;
export const PREFIX_BYTES_MAX = 256;

/** A key prefix, or a database number. */
export type GroupName = string | number;

export interface KeyGroup {
  readonly name: GroupName;
  readonly token: number;
}

export interface KeyGroups {
  readonly together: readonly KeyGroup[];
  /** The group whose keys are moving. It is being dissolved if it is in `together`, and otherwise being formed. */
  readonly moving?: KeyGroup | undefined;
  /** The automatic groups; undefined if there are none. */
  readonly automatic?: AutomaticGroups | undefined;
  /** The automatic groups after the current move, which is called a *regrouping*. Never set together with `moving`. */
  readonly nextAutomatic?: AutomaticGroups | undefined;
}

/** An operator's request to form or dissolve a group. */
export interface GroupRequest {
  readonly group: KeyGroup;
  readonly isTogether: boolean;
}

/** A group that would spare `rate` requests per second a cross-shard transaction. */
export interface Advice {
  readonly name: GroupName;
  readonly rate: number;
}

export function isTogether(groups: KeyGroups | undefined, { name }: KeyGroup): boolean {
  return groups?.together.some((group) => group.name === name) === true;
}
/** Returns the groups after the current move has completed (`isDone`) or was cancelled. Undefined if none are left. */
export function settled(groups: KeyGroups | undefined, isDone: boolean): KeyGroups | undefined {
  let { together = [], moving } = groups ?? {};
  if (isDone && moving !== undefined) {
    together = isTogether(groups, moving) ? together.filter(({ name }) => name !== moving.name) : [...together, moving];
  }
  return withAutomatic({ together }, (isDone && groups?.nextAutomatic) || automaticOf(groups));
}
export function automaticOf(groups: KeyGroups | undefined): AutomaticGroups {
  return groups?.automatic ?? NO_GROUPS;
}
/** Replaces the automatic groups while no keys move. Undefined if no groups are left. */
export function withAutomatic(groups: KeyGroups | undefined, automatic: AutomaticGroups): KeyGroups | undefined {
  const together = groups?.together ?? [];
  return automatic.length > 0 ? { together, automatic } : together.length > 0 ? { together } : undefined;
}
/** True if a node must know automatic groups to find the keys. */
export function usesAutomatic(groups: KeyGroups | undefined): boolean {
  return (groups?.automatic ?? groups?.nextAutomatic) !== undefined;
}
/** True if the groups will be as desired once the current move has completed. */
export function isGranted(groups: KeyGroups | undefined, request: GroupRequest): boolean {
  return isTogether(settled(groups, true), request.group) === request.isTogether;
}

/** Returns the groups by precedence: databases, then the shortest prefix first. That way no group splits another. */
export function allGroups(groups: KeyGroups | undefined): readonly KeyGroup[] {
  const { together = [], moving } = groups ?? {};
  const rankOf = ({ name }: KeyGroup) => typeof name === "number" ? -1 : name.length;
  return [...together, ...moving === undefined || isTogether(groups, moving) ? [] : [moving]]
    .sort((a, b) => rankOf(a) - rankOf(b));
}
/** Returns the token that routes a key of `group`. `own` is the key's token without the group. */
export function tokenIn(groups: KeyGroups | undefined, group: KeyGroup, own: number): number {
  return groups?.moving?.name === group.name ? MOVING + own : isTogether(groups, group) ? group.token : own;
}
/** Returns the token below `MOVING` that has the same owners as `token`. */
export function owningTokenOf(groups: KeyGroups | undefined, token: number): number {
  return token >= MOVING && groups?.moving && isTogether(groups, groups.moving) ? groups.moving.token : token % MOVING;
}

/** Returns a string for comparing groups; empty if there are none. */
export function groupsText(groups: KeyGroups | undefined): string {
  if (groups === undefined) return "";
  const { moving, together, automatic, nextAutomatic } = groups;
  return JSON.stringify([moving, ...together].map((group) => group?.name)) +
    (automatic ? automaticText(automatic) : "") + (nextAutomatic ? `>${automaticText(nextAutomatic)}` : "");
}
export function describeGroup(name: GroupName): string {
  return typeof name === "number" ? `the keys of database ${name}` : `the keys that begin with ${JSON.stringify(name)}`;
}
export function describeAdvice({ name, rate }: Advice): string {
  const [which, argument] = typeof name === "number"
    ? [`in database ${name}`, `--db ${name}`]
    : [`that begin with "${name}"`, name];
  return `${rate.toLocaleString("en-US")} requests per second use keys of several nodes ${which}. ` +
    `To make them faster: dynomite keep-together ${argument}`;
}
