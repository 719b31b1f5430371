/**
 * Recognises this node's own address in a seed list. If the node listens on one interface, that address is its own; if
 * it listens on all of them, every address of the machine is. Behind address translation, environment variables name
 * the public address.
 */
import { isWildcard } from "../../core/system/transport.ts";
import type { ReadVariable } from "./environment.ts";

export type IsOwnAddress = (host: string, port: number) => boolean;

/** Addresses of the machine's network interfaces; empty without the permission `--allow-sys=networkInterfaces`. */
export function interfaceAddresses(): readonly string[] {
  try {
    return Deno.networkInterfaces().map(({ address }) => address);
  } catch (error) {
    if (error instanceof Deno.errors.NotCapable) return [];
    throw error;
  }
}

/**
 * The names of this host in the environment: EC2's variables if the option `env` is `aws`, the plain ones otherwise.
 */
export function namesFromEnvironment(environment: string, read: ReadVariable): readonly string[] {
  const variables = environment === "aws"
    ? ["EC2_PUBLIC_HOSTNAME", "EC2_PUBLIC_IPV4", "EC2_LOCAL_IPV4"] as const
    : ["PUBLIC_HOSTNAME", "PUBLIC_IPV4", "LOCAL_IPV4"] as const;
  return variables.map(read).filter((name) => name !== undefined);
}

/** `getInterfaces` is called for each comparison, because interfaces come and go. */
export function ownAddresses(
  listen: { readonly host: string; readonly port: number },
  names: readonly string[],
  getInterfaces: () => readonly string[],
): IsOwnAddress {
  const known = new Set([listen.host, ...names].map((name) => name.toLowerCase()));
  return (host, port) => {
    if (port !== listen.port) return false;
    const name = host.toLowerCase();
    if (known.has(name)) return true;
    return isWildcard(listen.host) &&
      (name === "localhost" || name.startsWith("127.") || getInterfaces().includes(name));
  };
}
