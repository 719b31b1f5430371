/**
 * The change of the nodes' secret. A node accepts a list of secrets, and identifies itself with the first. Each step
 * begins when all members have taken the previous one, so any two nodes can connect at any time:
 *
 *     old  -->  old new  -->  new old  -->  new
 *
 * The old secret may have leaked, and admit anyone as a peer. So the steps name secrets only by their fingerprints, and
 * each node gets the new one from its operator.
 */
import { createHmac } from "node:crypto";
import type { StoredCredentials } from "./credential.ts";
import { digestOf } from "./precedence.ts";

/** Interrupted changes to different secrets leave at most this many. */
const SECRETS_MAX = 4;

const MARK = "fingerprint:";

/** Names a secret in the steps of a change. */
export function fingerprintOfSecret(secret: string): string {
  return MARK + createHmac("sha256", secret).update("fingerprint").digest("hex");
}

/** The secrets of a step that are among the `known` ones. A step of 0.7 has the secrets themselves. */
function resolve(step: string, known: readonly string[]): readonly string[] {
  return step.split(" ").flatMap((name) =>
    name.startsWith(MARK) ? known.find((secret) => fingerprintOfSecret(secret) === name) ?? [] : name
  );
}

/** The secrets of a node. A configured one that the stored changes don't mention is newer than they are. */
export function secretsOf(configured: string, stored: Omit<StoredCredentials, "seen"> | undefined): readonly string[] {
  const change = stored?.changes.find(({ name }) => name === "secret");
  const isMentioned = [configured, fingerprintOfSecret(configured)].some((one) =>
    change?.overrides.includes(digestOf(one))
  );
  const secrets = isMentioned ? resolve(change!.value, [configured, ...stored!.secrets ?? []]) : [];
  return secrets.length > 0 ? secrets : [configured];
}

/** Returns the changed values by option name. A removed password is omitted. */
export function changedValues(
  { changes, secrets = [] }: Omit<StoredCredentials, "seen"> = { changes: [] },
): Record<string, string> {
  const entries = changes.map(({ name, value }) => [name, name === "secret" ? resolve(value, secrets)[0] : value]);
  return Object.fromEntries(entries.filter(([, value]) => value));
}

/** The next step toward `wanted`; undefined if it is the only secret. */
export function nextSecrets(current: readonly string[], wanted: string): readonly string[] | undefined {
  if (!current.includes(wanted)) return [...current.slice(0, SECRETS_MAX - 1), wanted];
  if (current[0] !== wanted) return [wanted, current[0]!];
  return current.length > 1 ? [wanted] : undefined;
}
