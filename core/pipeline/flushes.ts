/** Recognizes the commands that empty or swap whole databases, for the event log. */
import { type Command, Routing } from "./request.ts";
import type { Session } from "./session.ts";

const flushes = new Set(["flushall", "flushdb", "swapdb", "flush_all"]);

export function isFlush({ routing, name }: Command): boolean {
  return routing === Routing.AllNodes && flushes.has(name);
}

/** `FLUSHALL`, `FLUSHDB for database 3` */
export function describeFlush({ name }: Command, database: number | undefined): string {
  return name === "flushdb" && database !== undefined ? `FLUSHDB for database ${database}` : name.toUpperCase();
}

/** `10.0.0.9:51234, name reports, user app` */
export function describeClient(address: string, { name, userName }: Pick<Session, "name" | "userName">): string {
  return `${address}${name ? `, name ${name}` : ""}${userName && userName !== "default" ? `, user ${userName}` : ""}`;
}
