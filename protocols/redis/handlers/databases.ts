/** Commands on whole databases and between them: MOVE, SWAPDB, DBSIZE, FLUSHDB and FLUSHALL. */
import { CommandError, noSuchDatabase, syntaxError } from "../../../core/storage/embedded/command_error.ts";
import { parseInteger } from "../../../core/storage/embedded/numbers.ts";
import type { Call, Handler } from "./call.ts";

export const sameObject = "ERR source and destination objects are the same";

export function move(call: Call): void {
  const { dataset: { keyspace }, engine } = call;
  const target = engine.dataset(readDatabase(call, 2));
  if (target === call.dataset) throw new CommandError(sameObject);
  const id = keyspace.find(call.arg(1));
  if (id === 0 || target.keyspace.find(call.arg(1)) !== 0) return call.out.integer(0);
  target.moves.move(keyspace, id);
  call.out.integer(1);
}

export function swapdb(call: Call): void {
  const { engine } = call;
  const numbers = [1, 2].map((index) => {
    const number = parseInteger(call.arg(index));
    if (number !== undefined && isInt32(number)) return Number(number);
    throw new CommandError(`ERR invalid ${index === 1 ? "first" : "second"} DB index`);
  });
  const [first, second] = numbers.map((number) => engine.dataset(checkDatabase(number, engine.databases)));
  if (first !== second) {
    engine.watches.onSwap(first!.number, second!.number);
    first!.moves.swap(second!.keyspace);
  }
  call.out.status("OK");
}

/** Reads the number of a database. */
export function readDatabase(call: Call, index: number): number {
  const number = call.integer(index);
  if (!isInt32(number)) {
    throw new CommandError("ERR value is out of range, value must between -2147483648 and 2147483647");
  }
  return checkDatabase(Number(number), call.engine.databases);
}
function isInt32(number: number | bigint): boolean {
  return number >= -(2 ** 31) && number < 2 ** 31;
}
function checkDatabase(number: number, databases: number): number {
  if (number < 0 || number >= databases) throw new CommandError(noSuchDatabase);
  return number;
}

/** SELECT inside a transaction, for the commands after it. Otherwise the node tracks each client's database. */
export function select(call: Call): void {
  call.dataset = call.engine.dataset(readDatabase(call, 1));
  call.out.status("OK");
}

export function dbsize(call: Call): void {
  call.out.integer(call.dataset.index.size());
}

/** FLUSHDB, or FLUSHALL for every database. */
function flush(everything: boolean): Handler {
  return (call) => {
    const word = call.argCount === 2 ? call.word(1) : "sync";
    if (call.argCount > 2 || (word !== "sync" && word !== "async")) throw new CommandError(syntaxError);
    if (everything) call.engine.flush();
    else call.dataset.removal.clear();
    call.out.status("OK");
  };
}

export const flushall = flush(true);
export const flushdb = flush(false);
