/** Commands that combine several sets. */
import { CommandError, syntaxError } from "../../../core/storage/embedded/command_error.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { findKey, readCount, readKeyCount } from "./arguments.ts";
import type { Call, Handler } from "./call.ts";
import { writeSet } from "./sets.ts";

/** Methods of `SetAlgebra`. */
type Operation = "intersection" | "union" | "difference";

/** The values of the sets named by the arguments [first, end). Throws WRONGTYPE if any key has another type. */
function readOperands(call: Call, first: number, end: number): number[] {
  const { keyspace } = call.dataset;
  const operands: number[] = [];
  for (let i = first; i < end; i++) {
    const id = findKey(call, i, KeyType.Set);
    operands.push(id === 0 ? 0 : keyspace.valueOf(id));
  }
  return operands;
}

function reply(operation: Operation): Handler {
  return (call) => {
    const { sets, setAlgebra } = call.dataset;
    const result = setAlgebra[operation](readOperands(call, 1, call.argCount));
    try {
      writeSet(call, result);
    } finally {
      sets.free(result);
    }
  };
}

function store(operation: Operation): Handler {
  return (call) => {
    const { sets, setAlgebra, keyspace } = call.dataset;
    const result = setAlgebra[operation](readOperands(call, 2, call.argCount));
    const count = sets.elements.size(result);
    keyspace.replace(call.arg(1), KeyType.Set, result, count);
    call.out.integer(count);
  };
}

export function sintercard(call: Call): void {
  const keys = readKeyCount(call, 1);
  if (keys > call.argCount - 2) throw new CommandError("ERR Number of keys can't be greater than number of args");
  let limit = 0;
  for (let i = 2 + keys; i < call.argCount; i += 2) {
    if (call.word(i) !== "limit" || i + 1 >= call.argCount) throw new CommandError(syntaxError);
    limit = readCount(call, i + 1, 0, "ERR LIMIT can't be negative");
  }
  call.out.integer(call.dataset.setAlgebra.countCommon(readOperands(call, 2, 2 + keys), limit || Infinity));
}

export const sinter = reply("intersection");
export const sunion = reply("union");
export const sdiff = reply("difference");
export const sinterstore = store("intersection");
export const sunionstore = store("union");
export const sdiffstore = store("difference");
