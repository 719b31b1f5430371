/** Keeps credentials out of the process list, which all users of a machine can read. */
import process from "node:process";
import { secretKeys } from "../../options/settings.ts";

/** A flag with a credential, even an abbreviated one, or a URL with a password. */
const CREDENTIAL = /^--(secret|password|to|tok|toke|token)(=|$)|:\/\/[^/]*:.*@/;

export function hasCredential(argument: string): boolean {
  return CREDENTIAL.test(argument) || secretKeys.some((key) => argument.includes(`${key}=`));
}

/** The title replaces all arguments. It has none of them, because it also becomes the name of the process. */
export function hideCredentials(args: readonly string[]): void {
  if (args.some(hasCredential)) process.title = "dynomite";
}
