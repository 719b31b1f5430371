/**
 * The partial copy of a sorted set. Two sets are aside: the known members as they are now, and as the owner has them. So
 * a count or a rank is that of the owner, minus that of the second set, plus that of the first.
 */
import { type Reply, ReplyKind } from "../../../../core/pipeline/reply.ts";
import { dataOf, replyOf } from "../../commands/parsed_commands.ts";
import { integerOf, ReplyCursor } from "../../wire/reply_cursor.ts";
import { textsOf } from "../fetched_keys.ts";
import { rounded, spanOf, type Words } from "./copy.ts";
import { MemberCopy } from "./members.ts";

/** Counts the members before a score and a name. Lua's own order of strings depends on the locale. */
const COUNT_BEFORE = `local key,score,name=KEYS[1],ARGV[1],ARGV[2]
local low,high=redis.call('ZCOUNT',key,'-inf','('..score),redis.call('ZCOUNT',key,'-inf',score)
while low<high do
  local middle,i=math.floor((low+high)/2),1
  local other=redis.call('ZRANGE',key,middle,middle)[1]
  while i<=#name and other:byte(i)==name:byte(i) do i=i+1 end
  if (other:byte(i) or -1)<(name:byte(i) or -1) then low=middle+1 else high=middle end
end
return low`;

interface Range {
  /** The bounds, followed by BYSCORE or BYLEX; empty for all members. */
  readonly bounds: readonly string[];
  readonly isReverse: boolean;
  readonly offset: number;
  readonly count: number;
}

export class SortedSetCopy extends MemberCopy {
  readonly #original = `${this.key}\0original`;
  /** At most this many members have changed, so no rank differs from the owner's by more. */
  #changes = 0;
  /** The first member of each window that was loaded; undefined if it is empty. */
  readonly #windows = new Map<string, string | undefined>();

  get size(): number {
    return this.hidden + this.countAside("zcard", this.key);
  }
  protected put(member: string, score: string): void {
    for (const key of [this.key, this.#original]) this.access.aside(["zadd", key, score, member]);
  }

  run(words: string[], replyFormat: number): Reply | undefined {
    const [name] = words as [string];
    const { aside, atOwner } = this.access;
    if (/^z(add|incrby|rem|m?score)$/.test(name)) {
      // Options come first, so the members are counted from the end.
      const members = words.slice(2).reverse().filter((_, i) => i % 2 === 0 || !/add|incr/.test(name));
      this.load("zmscore", members);
      if (!name.endsWith("score")) this.#changes += members.length;
      return aside(words, replyFormat);
    }
    if (!/^z((lex)?count|(rev)?rank|popm..|mpop|(re[mv])?range(by.*)?)$/.test(name)) return undefined;
    const empty = aside(words.with(name === "zmpop" ? 2 : 1, `${this.key}\0none`), replyFormat);
    if (empty.kind === ReplyKind.Error) return empty;
    if (name.endsWith("count")) {
      const change = this.countAside(...words) - this.countAside(...words.with(1, this.#original));
      return dataOf(integerOf(atOwner(words)) + change);
    }
    if (name === "zrank" || name === "zrevrank") return this.#rank(words, replyFormat);
    const range = this.#rangeOf(words);
    const here = range.count > 0 && range.offset >= 0 ? this.#select(range) : undefined;
    if (here === undefined) return empty;
    if (!/pop|rem/.test(name)) {
      const scores = words.slice(4).filter((word) => /^withscores$/i.test(word));
      return aside([...readOf(this.key, here), ...scores], replyFormat);
    }
    const { size } = this;
    const reply = aside(name === "zremrangebyrank" ? readOf(this.key, here).with(0, name) : words, replyFormat);
    this.#changes += size - this.size;
    return reply;
  }

  #rangeOf(words: readonly string[]): Range {
    const [name, , first, last] = words as [string, string, string, string];
    const { size } = this;
    if (name.includes("pop")) {
      const [side, count = 1] = name === "zmpop" ? [last, words[5]] : [name, words[2]];
      return { bounds: [], isReverse: /max$/i.test(side), offset: 0, count: Math.min(size, Number(count)) };
    }
    const options = words.slice(4).map((word) => word.toLowerCase());
    const isReverse = name.startsWith("zrev") || options.includes("rev");
    const by = ["byscore", "bylex"].find((by) => name.endsWith(by) || options.includes(by));
    const limit = options.lastIndexOf("limit");
    const [offset = 0, count = -1] = by === undefined
      ? spanOf(first, last, size)
      : limit < 0
      ? []
      : options.slice(limit + 1, limit + 3).map(Number);
    const bounds = by === undefined ? [] : [first, last, by];
    return { bounds, isReverse, offset: Math.min(offset, size), count: count < 0 ? size : Math.min(count, size) };
  }

  /** Loads a window of the owner that covers the range. Returns the same range aside; undefined if it is empty. */
  #select(range: Range): Range | undefined {
    const margin = rounded(this.#changes);
    const offset = Math.max(0, Math.floor(range.offset / margin) - 1) * margin;
    const count = Math.ceil((range.offset - offset + range.count) / margin + 1) * margin;
    const first = this.#loadWindow({ ...range, offset, count });
    if (offset === 0) return range;
    if (first === undefined) return undefined;
    const rankOf = (member: string) => this.countAside(range.isReverse ? "zrevrank" : "zrank", this.#original, member);
    const start = new ReplyCursor().begin(this.access.aside(readOf(this.#original, { ...range, offset: 0, count: 1 })));
    const hiddenBefore = offset - (rankOf(first) - rankOf(start.next().latin1));
    return { ...range, offset: range.offset - hiddenBefore };
  }
  #loadWindow(window: Range): string | undefined {
    const read = readOf(this.key, window);
    const id = JSON.stringify(read);
    if (this.#windows.has(id)) return this.#windows.get(id);
    const hasScores = window.bounds[2] !== "bylex";
    const texts = textsOf(new ReplyCursor().begin(this.access.atOwner(hasScores ? [...read, "withscores"] : read)));
    if (!hasScores) this.load("zmscore", texts);
    else for (let i = 0; i < texts.length; i += 2) this.add(texts[i]!, texts[i + 1]);
    this.#windows.set(id, texts[0]);
    return texts[0];
  }

  #rank(words: readonly string[], replyFormat: number): Reply {
    const { aside, atOwner } = this.access;
    const member = words[2]!;
    this.load("zmscore", [member]);
    const [now, old] = [this.key, this.#original].map((key) => new ReplyCursor().begin(aside(["zscore", key, member])));
    const reply = aside(words, replyFormat);
    if (now!.isNull) return reply;
    const atOwnerBefore = integerOf(atOwner(["eval_ro", COUNT_BEFORE, 1, this.key, now!.text, member]));
    aside(["zadd", this.#original, now!.text, member]);
    const knownBefore = this.countAside("zrank", this.#original, member);
    aside(old!.isNull ? ["zrem", this.#original, member] : ["zadd", this.#original, old!.text, member]);
    const hasRisen = !old!.isNull && scoreOf(old!.text) < scoreOf(now!.text);
    const rank = atOwnerBefore - knownBefore - (hasRisen ? 1 : 0) + this.countAside("zrank", this.key, member);
    const text = String.fromCharCode(...reply.bytes);
    return replyOf(text.replace(/:\d+/, `:${words[0] === "zrank" ? rank : this.size - 1 - rank}`));
  }
}

function readOf(key: string, { bounds, isReverse, offset, count }: Range): Words {
  const selection = bounds.length === 0 ? [offset, offset + count - 1] : [...bounds, "limit", offset, count];
  return ["zrange", key, ...selection, ...isReverse ? ["rev"] : []];
}

function scoreOf(text: string): number {
  return Number(text.replace("inf", "Infinity"));
}
