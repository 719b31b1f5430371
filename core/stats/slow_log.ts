/**
 * The slow log, with the semantics of Redis' SLOWLOG (https://redis.io/docs/latest/commands/slowlog/): the newest
 * entries of one node, in memory. They have the time of a command's execution (node/insight/slow_commands.ts).
 *
 * If executions can't be timed, and at a threshold of 0, they have the time from a request to its reply instead. Every
 * request may be logged then, so `add` must be cheap: it copies a few bytes into the entry that is evicted. Arguments
 * are decoded, and secrets removed, when the log is read.
 */
import { copyBytes, decode, encode } from "../lib/bytes.ts";
import type { Clock } from "../system/clock.ts";
import { type Command, readText, type RequestText } from "../pipeline/request.ts";
import { Deque } from "../lib/deque.ts";

export interface SlowEntry {
  /** Rises by one with each entry, for the life of the process. */
  readonly id: number;
  /** The end of the request, in wall-clock ms. */
  readonly time: number;
  readonly durationUs: number;
  /** The arguments, shortened and without secrets. */
  readonly args: readonly Uint8Array[];
  /** The client's `host:port`; empty if unknown. */
  readonly client: string;
  /** The name that the client gave itself. */
  readonly clientName: string;
}

/** An entry of `/slowlog`. Bytes that aren't UTF-8 become U+FFFD. */
export interface SlowEntryJson {
  readonly id: number;
  readonly timestamp: number;
  readonly duration_us: number;
  readonly command: readonly string[];
  readonly client: string;
  readonly client_name: string;
  /** The `host:port` of the node that has logged the entry. */
  readonly node?: string;
}

class StoredEntry {
  id = 0;
  time = 0;
  durationUs = 0;
  /** Set instead of the command and its text. */
  args: readonly Uint8Array[] | undefined;
  commandId = 0;
  text = new Uint8Array(64);
  /** NO_TEXT if only the command is known. */
  argCount = 0;
  client = "";
  clientName = "";
}

const NO_TEXT = -1;
const notRecorded = encode("... (arguments not recorded)");
const redacted = encode("(redacted)");

/** Memory for the arguments of requests in flight, all clients together. */
const TEXT_BUDGET_BYTES = 16 * 1024 * 1024;

export interface SlowLogOptions {
  /** Requests that take at least this many microseconds are logged; 0 logs all, -1 none. */
  readonly slowerThanUs: number;
  readonly lengthMax: number;
}

/** The part of `Protocol` that describes commands. */
interface LoggedCommands {
  readonly commands: readonly Command[];
  readonly users?: { secretArgs(command: Command, args: readonly Uint8Array[]): readonly number[] };
}

/** The sums over entries, including those that were removed since. */
export class SlowTotals {
  count = 0;
  sumUs = 0;
  maxUs = 0;

  add(durationUs: number): void {
    this.count++;
    this.sumUs += durationUs;
    this.maxUs = Math.max(this.maxUs, durationUs);
  }
}

export class SlowLog {
  /** All entries since `resetTotals`, and those of each command by its name. */
  totals: SlowTotals = new SlowTotals();
  readonly totalsByCommand: Map<string, SlowTotals> = new Map();
  /** Duration from which `add` is to be called; Infinity while the log is off. */
  thresholdUs = Infinity;
  /** Bytes that clients use for the arguments of requests in flight, and their limit. */
  textBytes = 0;
  readonly textBytesMax: number = TEXT_BUDGET_BYTES;
  /** Takes the requests of `addReply`, borrowed. Returns false if executions aren't timed. */
  onSlowReply:
    | ((durationUs: number, command: Command, text: RequestText, client: string, clientName: string) => boolean)
    | undefined;
  /** Set while this datacenter may not store some keys. Returns what an entry may have of a command. */
  redact: ((args: readonly Uint8Array[]) => readonly Uint8Array[]) | undefined;
  readonly #protocol: LoggedCommands;
  readonly #clock: Clock;
  readonly #tick: { readonly now: number };
  #slowerThanUs = -1;
  #lengthMax = 0;
  /** `SlowEntry.time` for the tick that began at `#timestampTick`. */
  #timestamp = 0;
  #timestampTick = NaN;
  readonly #entries = new Deque<StoredEntry>();
  #nextId = 0;

  /**
   * `tick.now` determines when to read the wall time again. Reading it for each entry would double the cost of `add`.
   */
  constructor(
    protocol: LoggedCommands,
    clock: Clock,
    tick: { readonly now: number },
    { slowerThanUs, lengthMax }: SlowLogOptions,
  ) {
    this.#protocol = protocol;
    this.#clock = clock;
    this.#tick = tick;
    this.slowerThanUs = slowerThanUs;
    this.lengthMax = lengthMax;
  }

  get slowerThanUs(): number {
    return this.#slowerThanUs;
  }
  set slowerThanUs(value: number) {
    this.#slowerThanUs = value;
    this.#updateThreshold();
  }
  get lengthMax(): number {
    return this.#lengthMax;
  }
  /** A lower limit takes effect with the next entry, as in Redis. */
  set lengthMax(value: number) {
    this.#lengthMax = value;
    this.#updateThreshold();
  }
  get length(): number {
    return this.#entries.length;
  }

  /** Takes a request whose reply was slow, which may only have waited for another one. */
  addReply(durationUs: number, commandId: number, text: RequestText, client: string, clientName: string): void {
    const command = this.#protocol.commands[commandId]!;
    if (this.thresholdUs > 0 && this.onSlowReply?.(durationUs, command, text, client, clientName)) return;
    this.add(durationUs, commandId, text, client, clientName);
  }
  /** Adds an entry without a client, and returns its id. `args` are shortened, and have no secrets. */
  addExecution(durationUs: number, args: readonly Uint8Array[], time: number): number {
    const [first, second] = args.slice(0, 2).map((arg) => decode(arg).toLowerCase());
    const find = (wanted?: string) => this.#protocol.commands.find(({ name }) => name === wanted);
    this.#count(find(`${first}|${second}`) ?? find(first), durationUs);
    const shown = this.redact?.(args) ?? args;
    return Object.assign(this.#append(durationUs, time), { args: shown, client: "", clientName: "" }).id;
  }
  /** Does nothing if the entry has been removed. */
  setClient(id: number, client: string, clientName: string): void {
    const index = id - this.#nextId + this.length;
    if (index >= 0) Object.assign(this.#entries.at(index)!, { client, clientName });
  }

  add(durationUs: number, commandId: number, text: RequestText, client: string, clientName: string): void {
    if (this.#lengthMax === 0) return;
    if (this.#tick.now !== this.#timestampTick) {
      this.#timestampTick = this.#tick.now;
      this.#timestamp = this.#clock.wall();
    }
    const entry = this.#append(durationUs, this.#timestamp);
    this.#count(this.#protocol.commands[commandId], durationUs);
    entry.args = undefined;
    entry.commandId = commandId;
    entry.client = client;
    entry.clientName = clientName;
    const { bytes, start, end } = text;
    entry.argCount = start < 0 ? NO_TEXT : text.argCount;
    if (start >= 0) {
      if (end - start > entry.text.length) entry.text = new Uint8Array(end - start);
      copyBytes(bytes, start, end, entry.text, 0);
    }
    if (this.redact === undefined) return;
    entry.args = this.redact(this.#argsOf(entry).map((arg) => arg.slice()));
    entry.text.fill(0);
  }
  #count(command: Command | undefined, durationUs: number): void {
    this.totals.add(durationUs);
    if (command === undefined) return;
    let totals = this.totalsByCommand.get(command.name);
    if (totals === undefined) this.totalsByCommand.set(command.name, totals = new SlowTotals());
    totals.add(durationUs);
  }
  #append(durationUs: number, time: number): StoredEntry {
    const entries = this.#entries;
    while (entries.length > this.#lengthMax) entries.shift();
    const entry = entries.length === this.#lengthMax ? entries.shift()! : new StoredEntry();
    entry.id = this.#nextId++;
    entry.time = time;
    entry.durationUs = Math.round(durationUs);
    entries.push(entry);
    return entry;
  }

  /** The newest `count` entries, newest first. */
  newest(count: number): SlowEntry[] {
    return this.#entries.slice(Math.max(0, this.length - count)).reverse().map((entry) => this.#read(entry));
  }

  #read(entry: StoredEntry): SlowEntry {
    const { id, time, durationUs, args = this.#argsOf(entry), client, clientName } = entry;
    return { id, time, durationUs, args, client, clientName };
  }
  #argsOf({ commandId, text, argCount }: StoredEntry): Uint8Array[] {
    const command = this.#protocol.commands[commandId]!;
    if (argCount === NO_TEXT) return [encode(command.name), notRecorded];
    const args = readText(text, 0, argCount);
    for (const secret of this.#protocol.users?.secretArgs(command, args) ?? []) args[secret] = redacted;
    return args;
  }

  /** All entries as JSON, newest first. */
  list(): SlowEntryJson[] {
    return this.newest(this.length).map(slowEntryJson);
  }

  /** Removes all entries. Ids continue. */
  reset(): void {
    this.#entries.clear();
  }

  resetTotals(): void {
    this.totals = new SlowTotals();
    this.totalsByCommand.clear();
  }

  #updateThreshold(): void {
    this.thresholdUs = this.#slowerThanUs < 0 || this.#lengthMax === 0 ? Infinity : this.#slowerThanUs;
  }
}

export function slowEntryJson({ id, time, durationUs, args, client, clientName }: SlowEntry): SlowEntryJson {
  const command = args.map((arg) => decode(arg));
  return { id, timestamp: Math.floor(time / 1000), duration_us: durationUs, command, client, client_name: clientName };
}
