/** Messages of the log as short lines that people read. Epochs are e1, e2, ... in the order in which they appear. */
import { PRE_VOTE_EPOCH } from "../../../core/replication/replica/follower/pre_vote.ts";
import type { Effect, EntryId } from "../../../core/effects/effect.ts";
import type { Entry } from "../../../core/effects/log_entry.ts";
import { decode } from "../../../core/lib/bytes.ts";
import { isSnapshot } from "../../../core/effects/effect.ts";
import { conflictIn, isRequest } from "../../../core/replication/log/ranks.ts";
import type { Message } from "../../../core/replication/messages/messages.ts";
import { readEntries } from "./trace.ts";

export class MessageText {
  readonly #epochs: number[] = [];
  /** By link and type. */
  readonly #last = new Map<string, string>();

  /** Returns undefined for a status, acknowledgement or pull that says the same as the last one on this link. */
  of(message: Message, link: string): string | undefined {
    const text = `${message.type.padEnd(8)} ${this.#contentOf(message)}`.trim();
    if (message.type !== "status" && message.type !== "ack" && message.type !== "pull") return text;
    const isRepeated = this.#last.get(link + message.type) === text;
    this.#last.set(link + message.type, text);
    return isRepeated ? undefined : text;
  }
  #contentOf(message: Message): string {
    if ("epoch" in message && message.epoch === PRE_VOTE_EPOCH) return "pre-vote";
    const epoch = "epoch" in message ? this.#epoch(message.epoch) : "";
    switch (message.type) {
      case "status": {
        const { primary, promised } = message;
        if (primary === undefined) return `has promised ${this.#epoch(promised)}`;
        return `primary of ${this.#epoch(primary.epoch)}${primary.isDegraded ? ", degraded" : ""}`;
      }
      case "replies":
        return message.missingVote === undefined ? "" : "one vote is missing";
      case "append":
        return `${epoch}: ${this.#entries(readEntries(message.entries))}; round ${message.round}`;
      case "ack":
        return `${epoch}: log ends at ${message.end}; round ${message.round}`;
      case "promise":
        return `${epoch}: log ends at ${message.summary.end}`;
      case "elected":
        return `${epoch}${message.isDegraded ? ", degraded" : ""}`;
      case "join":
        return `${epoch}: equal up to ${message.shared}; divergent: ${this.#entries(message.divergent)}`;
      case "catchup": {
        const copies = message.copies.map(textOf).join(", ") || "none";
        return `${epoch}: behind ${message.after}: ${this.#entries(message.entries)}; values: ${copies}`;
      }
      case "pull":
        return `has ${message.version.map((id) => this.#id(id)).join(" ") || "nothing"}`;
      case "pulled":
        return this.#entries(message.entries);
      default:
        return epoch;
    }
  }
  #entries(entries: readonly Entry[]): string {
    return entries.map(({ id, effects }) => `${this.#id(id)} ${effects.map(textOf).join(" + ") || "no effect"}`)
      .join(", ") || "no entry";
  }
  #id({ epoch, position }: EntryId): string {
    return `${this.#epoch(epoch)}/${position}`;
  }
  #epoch(epoch: number): string {
    if (!this.#epochs.includes(epoch)) this.#epochs.push(epoch);
    return `e${this.#epochs.indexOf(epoch) + 1}`;
  }
}

function textOf(effect: Effect): string {
  const words = Object.values(JSON.parse(decode(effect.bytes))).join(" ");
  if (!isSnapshot(effect)) return words;
  if (conflictIn(effect) !== undefined) return `conflict of ${effect.keys}`;
  return isRequest(effect) ? `request for ${effect.keys}` : `snapshot: ${words}`;
}
