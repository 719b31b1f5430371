/** The password, the admin token and the secret of a cluster with `host` (node/settings/credentials.ts). */
import { array, type GenericSchema, number, object, optional, picklist, record, string } from "valibot";
import type { Setting } from "./setting.ts";

export const credentialNames = ["requirepass", "admin_token", "secret"] as const;
export type CredentialName = typeof credentialNames[number];
export type CredentialValues = { readonly [Name in CredentialName]?: string | undefined };

/** All credentials have to fit into one node report. */
export const CREDENTIAL_LENGTH_MAX = 4096;

/** A cluster-wide change of a credential. `at` only orders changes; `overrides` covers this value and earlier ones. */
export interface Credential extends Setting {
  readonly name: CredentialName;
  /** Empty if the password was removed. For the secret, it is a list with spaces (secrets.ts). */
  readonly value: string;
  /** When the change was made, as Unix time in ms. */
  readonly madeAt: number;
}

/** The credentials that a node persists across restarts. */
export interface StoredCredentials {
  readonly changes: readonly Credential[];
  /** By name: digests of the values that this node has been given. Empty before its first start. */
  readonly seen: Readonly<Record<string, readonly string[]>>;
  /** The secrets that the changes name. They never leave this machine. */
  readonly secrets?: readonly string[] | undefined;
}

export const credentialsSchema: GenericSchema<readonly Credential[]> = array(
  object({
    name: picklist(credentialNames),
    value: string(),
    at: number(),
    madeAt: number(),
    overrides: array(string()),
  }),
);
export const storedCredentialsSchema: GenericSchema<StoredCredentials> = object({
  changes: credentialsSchema,
  seen: record(string(), array(string())),
  secrets: optional(array(string())),
});

/** What `dynomite rotate` needs of the cluster's credentials. */
export interface CredentialSharing {
  /** The secrets that this node accepts. */
  readonly secrets: readonly string[];
  changeOf(name: CredentialName): Credential | undefined;
  /** Stores a secret that the cluster is about to change to. */
  offer(secret: string): void;
  /** Sets a value on all nodes. */
  change(name: CredentialName, value: string): void;
}
