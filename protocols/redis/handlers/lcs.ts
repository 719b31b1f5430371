/**
 * LCS: the longest common subsequence of two strings, by dynamic programming: `table[i, j]` is the length for the first
 * `i` bytes of one string and the first `j` bytes of the other. Tracing back from the last cell yields the subsequence
 * and its runs.
 */
import { NO_BYTES } from "../../../core/lib/bytes.ts";
import { CommandError, syntaxError } from "../../../core/storage/embedded/command_error.ts";
import { STRING_BYTES_MAX } from "../../../core/storage/embedded/data_types/strings.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import type { Call } from "./call.ts";
import { writeData } from "./reply_data.ts";

/** A run of matching bytes: its first and last offset in each of the two strings. */
type Run = readonly [a: readonly [number, number], b: readonly [number, number]];

export function lcs(call: Call): void {
  const a = readString(call, 1);
  const b = readString(call, 2);
  let lengthOnly = false;
  let indexes = false;
  let withLengths = false;
  let lengthMin = 0;
  for (let i = 3; i < call.argCount; i++) {
    const word = call.word(i);
    if (word === "idx") indexes = true;
    else if (word === "len") lengthOnly = true;
    else if (word === "withmatchlen") withLengths = true;
    else if (word === "minmatchlen" && i + 1 < call.argCount) lengthMin = Math.max(0, call.count(++i));
    else throw new CommandError(syntaxError);
  }
  if (indexes && lengthOnly) {
    throw new CommandError("ERR If you want both the length and indexes, please just use IDX.");
  }
  if ((a.length + 1) * (b.length + 1) * 4 > STRING_BYTES_MAX) {
    throw new CommandError("ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len");
  }
  const table = lengthTable(a, b);
  const length = table[table.length - 1]!;
  if (lengthOnly) return call.out.integer(length);
  const common = new Uint8Array(length);
  const runs = traceBack(table, a, b, common);
  if (!indexes) return call.out.bulk(common);
  const lengthOf = ([[first, last]]: Run) => last - first + 1;
  const matches = runs.filter((run) => lengthOf(run) >= lengthMin).map((run) =>
    withLengths ? [...run, lengthOf(run)] : run
  );
  writeData(call.out, { matches, len: length });
}

function readString(call: Call, index: number): Uint8Array {
  const { keyspace, strings } = call.dataset;
  const key = call.arg(index);
  if (keyspace.find(key) === 0) return NO_BYTES;
  if (keyspace.type !== KeyType.String) throw new CommandError("ERR The specified keys must contain string values");
  return strings.get(key)!;
}

function lengthTable(a: Uint8Array, b: Uint8Array): Uint32Array {
  const width = b.length + 1;
  const table = new Uint32Array((a.length + 1) * width);
  for (let i = 1; i <= a.length; i++) {
    for (let j = 1; j <= b.length; j++) {
      const cell = i * width + j;
      table[cell] = a[i - 1] === b[j - 1]
        ? table[cell - width - 1]! + 1
        : Math.max(table[cell - width]!, table[cell - 1]!);
    }
  }
  return table;
}

/** Fills `common` and returns the runs, the last one first. */
function traceBack(table: Uint32Array, a: Uint8Array, b: Uint8Array, common: Uint8Array): Run[] {
  const width = b.length + 1;
  const runs: Run[] = [];
  let i = a.length;
  let j = b.length;
  let left = common.length;
  let runEndA = -1;
  let runEndB = -1;
  const close = () => {
    if (runEndA >= 0) runs.push([[i, runEndA], [j, runEndB]]);
    runEndA = -1;
  };
  while (i > 0 && j > 0) {
    if (a[i - 1] === b[j - 1]) {
      if (runEndA < 0) {
        runEndA = i - 1;
        runEndB = j - 1;
      }
      common[--left] = a[i - 1]!;
      i--;
      j--;
      continue;
    }
    close();
    if (table[(i - 1) * width + j]! > table[i * width + j - 1]!) i--;
    else j--;
  }
  close();
  return runs;
}
