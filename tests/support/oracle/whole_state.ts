/** The check that completes `Session.readKeys` to a comparison of whole states. */
import type { Session } from "../../../protocols/redis/oracle/session.ts";
import type { RespClient } from "../resp_client.ts";
import { latin1, type RespValue } from "../resp_value.ts";
import { DATABASES } from "./wrong_commands.ts";

/** Returns the keys of all databases that no session reads, each after the number of its database. */
export async function findOtherKeys(client: RespClient, sessions: readonly Session[]): Promise<string[]> {
  const known = new Set(
    sessions.flatMap(({ keys, databases = [0] }) =>
      databases.flatMap((db) => keys.map((key) => `${db} ${latin1(key)}`))
    ),
  );
  const found: string[] = [];
  for (let database = 0; database < DATABASES; database++) {
    const [, { items, text }] = await client.pipeline([["SELECT", database], ["KEYS", "*"]]) as [unknown, RespValue];
    if (items === undefined) throw new Error(`failed to list the keys of database ${database}: ${text}`);
    found.push(...items.map((key) => `${database} ${key.text}`).filter((key) => !known.has(key)));
  }
  return found;
}
