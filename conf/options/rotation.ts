/**
 * The request of `dynomite rotate`. The value is in a header, because paths are logged. It is signed with the secret of
 * the nodes: the admin token alone must not give access to the data.
 */
import { createHmac } from "node:crypto";
import { CREDENTIAL_LENGTH_MAX, type CredentialName } from "../../core/contracts/credential.ts";
import { isPassword } from "../../core/lib/password.ts";
import { type Conf, findOption } from "./schema.ts";
import { Problem } from "./value_types.ts";

const HEADER = "dynomite-credential";

function sign(name: CredentialName, value: string, secret: string): string {
  return createHmac("sha256", secret).update(`rotate ${name} ${value}`).digest("hex");
}

export function writeRotation(name: CredentialName, value: string, secret: string): Record<string, string> {
  return { [HEADER]: String(new URLSearchParams({ value, signature: sign(name, value, secret) })) };
}

/** Returns the new value in a rotation request. Throws if it is refused; the error never quotes the value. */
export function readRotation(name: CredentialName, headers: Headers, secrets: readonly string[], conf: Conf): string {
  const { value = "", signature = "" } = Object.fromEntries(new URLSearchParams(headers.get(HEADER) ?? ""));
  if (!secrets.some((secret) => isPassword(sign(name, value, secret), signature))) {
    throw new Error("expected a request of dynomite rotate, with the secret of this cluster");
  }
  const problem = checkCredential(name, value, conf);
  if (problem !== undefined) throw new Error(problem);
  return value;
}

/** Returns what is wrong with a new value, or undefined. */
export function checkCredential(name: CredentialName, value: string, { dataStore }: Conf): string | undefined {
  const { type } = findOption(name)![1];
  if (value === "" || value.length > CREDENTIAL_LENGTH_MAX || /[\r\n]/.test(value)) {
    return `${name}: expected one line of 1 to ${CREDENTIAL_LENGTH_MAX} characters`;
  }
  if (type.parse(value) instanceof Problem) return `${name}: expected ${type.expected}`;
  return dataStore === "memcached" && value.includes(" ") ? `${name}: expected no spaces for Memcached` : undefined;
}
