import { messageOf } from "./logger.ts";

/** Why a file can't be read. */
export function describeReadError(error: unknown): string {
  if (error instanceof Deno.errors.NotFound) return "file not found";
  if (error instanceof Deno.errors.PermissionDenied) return "can't read the file: permission denied";
  if (error instanceof Deno.errors.NotCapable && error.message.includes("--allow-read")) {
    return "can't read the file: started without --allow-read for it";
  }
  return `can't read the file: ${messageOf(error)}`;
}
