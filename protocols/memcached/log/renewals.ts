/**
 * Each server expires items by its own timer, and a follower gets a write later than its primary. So a `touch` can find
 * an item at the primary, and miss it at a follower, which would then lack it after a failover. The entry of such a
 * write also has the item, which a follower adds if it is missing.
 */
import { type Effect, EffectKind } from "../../../core/effects/effect.ts";
import { decodeLatin1 } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { type MemcachedCommand, Syntax } from "../commands.ts";
import { effectOf, storeRequest } from "./item_effects.ts";
import type { ServerLink } from "./server_link.ts";
import { hasFlag } from "./write_effects.ts";

/** A larger item is logged only if it had at most `NEAR_SECONDS` left. */
const SMALL_BYTES = 1024;
const NEAR_SECONDS = 60;

export class Renewal {
  /** Complete once the server has answered the requests of `readItems`. */
  readonly effects: Effect[] = [];
  readonly #link: ServerLink;
  readonly #keys: readonly string[];
  readonly #near = new Set<string>();

  /** To be called just before the write is sent. Undefined if it doesn't change the time of an existing value. */
  static begin(write: Request, link: ServerLink): Renewal | undefined {
    const { name, syntax } = write.command as MemcachedCommand;
    const hasSeveral = syntax === Syntax.RetrievalTouch;
    if (!hasSeveral && name !== "touch" && !((name === "mg" || name === "ma") && hasFlag(write, "T"))) return undefined;
    const length = hasSeveral ? write.argCount - write.keyArg : 1;
    return new Renewal(link, Array.from({ length }, (_, i) => decodeLatin1(write.arg(write.keyArg + i))));
  }
  private constructor(link: ServerLink, keys: readonly string[]) {
    this.#link = link;
    this.#keys = keys;
    for (const key of keys) link.readLife(key, (seconds) => void (seconds <= NEAR_SECONDS && this.#near.add(key)));
  }
  /** To be called just after the write is sent. */
  readItems(): void {
    for (const key of this.#keys) {
      this.#link.readItem(key, (item) => {
        if (item.isStale || item.isWon || (item.value.length > SMALL_BYTES && !this.#near.has(key))) return;
        this.effects.push(effectOf(EffectKind.Exact, key, 0, storeRequest(key, item, "ME")));
      });
    }
  }
}
