/**
 * The rules for the credentials of a cluster with `host`. Unlike other settings, a revoked value must never return.
 *
 * Until the first change, each node uses its configuration. After it, the latest change applies at every node:
 *
 *     change    a command; ordered by its time
 *     propose   a configured value that this node hasn't seen; ordered directly after the last change that it knows
 *
 * A node with old files can't tell a new value from a revoked one. Its proposal therefore loses to the changes that it
 * has missed, and is repeated only if those don't list the value as a former one. The secret changes only by a
 * command (contracts/secrets.ts).
 */
import {
  type Credential,
  CREDENTIAL_LENGTH_MAX,
  type CredentialName,
  credentialNames,
  type CredentialSharing,
  type CredentialValues,
  type StoredCredentials,
} from "../../contracts/credential.ts";
import type { Clock } from "../../system/clock.ts";
import type { Logger } from "../../system/logger.ts";
import { digestOf } from "../../contracts/precedence.ts";
import { fingerprintOfSecret, secretsOf } from "../../contracts/secrets.ts";

export interface CredentialParts {
  readonly clock: Pick<Clock, "wall">;
  readonly logger: Logger;
  /** The time of the last change of the default user. */
  userChangedAt(): number;
  /** Read and write the store. */
  get(name: CredentialName): Credential | undefined;
  put(change: Credential): void;
  /** Stores and reports the secrets of this node. */
  onOffered(): void;
}

const FORMER_VALUES_MAX = 100;

export class Credentials implements CredentialSharing {
  readonly #inherited: CredentialValues;
  readonly #parts: CredentialParts;
  readonly #seen: Record<string, readonly string[]>;
  /** The proposals of this node's configuration that no other change has replaced. */
  readonly #proposed = new Map<CredentialName, Credential>();
  #configured: CredentialValues = {};
  /** The secrets that were in use at the last offer, and the offered one. */
  #known: readonly string[] | undefined;

  /** `inherited` has the credentials that the node received when it joined. */
  constructor(inherited: CredentialValues, stored: StoredCredentials | undefined, parts: CredentialParts) {
    this.#inherited = inherited;
    this.#parts = parts;
    this.#seen = { ...stored?.seen };
    this.#known = stored?.secrets;
  }

  get all(): readonly Credential[] {
    return credentialNames.flatMap((name) => this.changeOf(name) ?? []);
  }
  get stored(): StoredCredentials {
    return { changes: this.all, seen: { ...this.#seen }, ...this.#known && { secrets: this.#known } };
  }
  get secrets(): readonly string[] {
    return secretsOf(this.#configured.secret ?? "", { changes: this.all, secrets: this.#known });
  }
  /** The fingerprints of the secrets that this node has; undefined unless one was offered, or has changed. */
  get fingerprints(): readonly string[] | undefined {
    if (this.#known === undefined && this.changeOf("secret") === undefined) return undefined;
    return [...new Set([...this.secrets, ...this.#known ?? []])].map(fingerprintOfSecret);
  }
  changeOf(name: CredentialName): Credential | undefined {
    return this.#parts.get(name);
  }
  /** The value in effect. */
  get(name: CredentialName): string | undefined {
    if (name === "secret") return this.secrets[0];
    return (this.changeOf(name)?.value ?? this.#configured[name]) || undefined;
  }

  /** Applies the configuration, at the start and after a reload. A node's first start changes no other node. */
  configure(configured: CredentialValues): void {
    this.#configured = configured;
    for (const name of credentialNames) {
      const value = configured[name];
      if (name !== "secret" && name in this.#seen && value !== undefined && this.#isNew(name, value)) {
        this.#proposed.set(name, this.#put(name, value));
      }
      this.#see(name, value, this.#inherited[name]);
      if (value !== undefined && value !== this.get(name)) this.#warnOfIgnored(name);
    }
  }

  offer(secret: string): void {
    this.#known = [...new Set([...this.secrets, secret])];
    this.#parts.onOffered();
  }
  change(name: CredentialName, value: string): void {
    this.#proposed.delete(name);
    this.#put(name, value, Math.floor(this.#parts.clock.wall()));
  }

  /** Merges the changes that a peer has reported. */
  merge(changes: readonly Credential[]): void {
    for (const change of changes) {
      const { name } = change;
      const [last, own] = [this.changeOf(name), this.#proposed.get(name)];
      if (last !== undefined && !replaces(change, last)) continue;
      const wasMissed = own !== undefined && change.madeAt < own.madeAt;
      if (wasMissed && !change.overrides.includes(digestOf(own.value))) {
        this.#put(name, own.value, 0, change);
        continue;
      }
      if (wasMissed && own.value !== change.value) this.#warnOfIgnored(name);
      this.#proposed.delete(name);
      // The node that made the change may have missed earlier ones.
      const former = last !== undefined && last.madeAt < change.madeAt ? last.overrides : [];
      this.#use({ ...change, overrides: latest([...change.overrides, ...former]) });
    }
  }

  #isNew(name: CredentialName, value: string): boolean {
    const known = [...this.#seen[name] ?? [], ...this.changeOf(name)?.overrides ?? []];
    return value.length <= CREDENTIAL_LENGTH_MAX && !known.includes(digestOf(value));
  }
  #put(name: CredentialName, value: string, minAt = 0, last = this.changeOf(name)): Credential {
    const { clock, userChangedAt } = this.#parts;
    // Clocks differ, so a change is explicitly ordered after all changes that this node knows.
    const change = {
      name,
      value,
      at: Math.max(minAt, (last?.at ?? 0) + 1),
      madeAt: Math.max(Math.floor(clock.wall()), userChangedAt() + 1, (last?.madeAt ?? 0) + 1),
      overrides: latest([...valuesIn(name, value).map(digestOf), ...last?.overrides ?? [], ...this.#seen[name] ?? []]),
    };
    this.#use(change);
    return change;
  }
  #use(change: Credential): void {
    const { name, value } = change;
    if (value !== this.changeOf(name)?.value && valuesIn(name, value).length === 1) {
      this.#parts.logger.notice("the cluster's {name} has changed", { name });
    }
    this.#see(name, ...valuesIn(name, value), this.#configured[name]);
    this.#parts.put(change);
  }
  #see(name: CredentialName, ...values: (string | undefined)[]): void {
    this.#seen[name] = latest([
      ...values.filter((value) => value !== undefined).map(digestOf),
      ...this.#seen[name] ?? [],
    ]);
  }
  #warnOfIgnored(name: CredentialName): void {
    this.#parts.logger.warn(
      "the configured {name} is ignored: the cluster uses a different value; see dynomite rotate",
      {
        name,
      },
    );
  }
}

/** Of two proposals that follow the same change, the earlier one wins, and the later one is repeated after it. */
function replaces(a: Credential, b: Credential): boolean {
  const order = a.at - b.at || b.madeAt - a.madeAt || a.overrides.length - b.overrides.length;
  return order === 0 ? JSON.stringify(a) > JSON.stringify(b) : order > 0;
}

function valuesIn(name: CredentialName, value: string): readonly string[] {
  return name === "secret" ? value.split(" ") : [value];
}

function latest(digests: readonly string[]): readonly string[] {
  return [...new Set(digests)].slice(0, FORMER_VALUES_MAX);
}
