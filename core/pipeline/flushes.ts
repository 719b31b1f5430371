/** Recognizes the commands that empty or swap whole databases. */
import { decode } from "../lib/bytes.ts";
import { type Command, type Request, Routing } from "./request.ts";
import type { Session } from "./session.ts";

const flushes = new Set(["flushall", "flushdb", "swapdb", "flush_all"]);

export function isFlush({ routing, name }: Command): boolean {
  return routing === Routing.AllNodes && flushes.has(name);
}

/** The two databases that a request swaps. Empty for other commands, and for a SWAPDB that changes nothing. */
export function swappedBy(request: Request): number[] {
  if (request.command.name !== "swapdb" || request.argCount !== 3) return [];
  const texts = [decode(request.arg(1)), decode(request.arg(2))];
  return texts[0] !== texts[1] && texts.every((text) => /^(0|[1-9]\d{0,8})$/.test(text)) ? texts.map(Number) : [];
}

/** `FLUSHALL`, `FLUSHDB for database 3` */
export function describeFlush({ name }: Command, database: number | undefined): string {
  return name === "flushdb" && database !== undefined ? `FLUSHDB for database ${database}` : name.toUpperCase();
}

/** `10.0.0.9:51234, name reports, user app` */
export function describeClient(address: string, { name, userName }: Pick<Session, "name" | "userName">): string {
  return `${address}${name ? `, name ${name}` : ""}${userName && userName !== "default" ? `, user ${userName}` : ""}`;
}
