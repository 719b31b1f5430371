/**
 * The change of the nodes' secret. A node accepts a list of secrets, and identifies itself with the first. Each step
 * begins when all members have taken the previous one, so any two nodes can connect at any time:
 *
 *     old  -->  old new  -->  new old  -->  new
 */
import type { Credential } from "./credential.ts";
import { digestOf } from "./precedence.ts";

/** Interrupted changes to different secrets leave at most this many. */
const SECRETS_MAX = 4;

/** The secrets of a node. A configured one that the stored changes don't mention is newer than they are. */
export function secretsOf(configured: string, changes: readonly Credential[] = []): readonly string[] {
  const change = changes.find(({ name }) => name === "secret");
  return change?.overrides.includes(digestOf(configured)) ? change.value.split(" ") : [configured];
}

/** The next step toward `wanted`; undefined if it is the only secret. */
export function nextSecrets(current: readonly string[], wanted: string): readonly string[] | undefined {
  if (!current.includes(wanted)) return [...current.slice(0, SECRETS_MAX - 1), wanted];
  if (current[0] !== wanted) return [wanted, current[0]!];
  return current.length > 1 ? [wanted] : undefined;
}
