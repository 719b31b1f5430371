/**
 * Runs the same commands on a node and on a Redis server, and compares the replies (comparisons.ts). A sequence that
 * leads to different replies is reduced to the few commands that are needed for them.
 */
import { agree, commandName, comparisonOf } from "../../protocols/redis/oracle/comparisons.ts";
import { type Outcome, runRandom, runScan, type Servers } from "./random_replies.ts";
import { type Args, showCommand } from "./resp_client.ts";
import { showValue } from "./resp_value.ts";

export type { Servers } from "./random_replies.ts";

export interface Difference extends Outcome {
  readonly fault: string;
  /** Index of the command that got different replies. */
  readonly index: number;
}

/** Commands per pipeline. Few enough for both servers to accept before the test reads the replies. */
const BATCH = 32;

/** Returns the first difference, or undefined. */
export async function run(servers: Servers, commands: readonly Args[]): Promise<Difference | undefined> {
  const startedAt = Date.now();
  for (let index = 0; index < commands.length;) {
    const comparison = comparisonOf(commands[index]!);
    if (comparison === "random" || comparison === "scan") {
      const outcome = await (comparison === "random" ? runRandom : runScan)(servers, commands[index]!);
      if (outcome.fault !== undefined) return { ...outcome, fault: outcome.fault, index };
      index++;
      continue;
    }
    const batch = nextBatch(commands, index);
    const [actual, expected] = await Promise.all([servers.node.pipeline(batch), servers.redis.pipeline(batch)]);
    for (let i = 0; i < batch.length; i++) {
      if (agree(comparisonOf(batch[i]!), actual[i]!, expected[i]!, Date.now() - startedAt)) continue;
      return { actual: actual[i]!, expected: expected[i]!, fault: "different replies", index: index + i };
    }
    index += batch.length;
  }
  return undefined;
}

/** The commands from `first` on that can be sent as a pipeline. */
function nextBatch(commands: readonly Args[], first: number): readonly Args[] {
  let end = first;
  while (end < commands.length && end - first < BATCH) {
    const comparison = comparisonOf(commands[end]!);
    if (comparison === "random" || comparison === "scan") break;
    // Redis 8.8 omits the error of a failed AUTH if earlier replies are still unsent.
    if (end > first && commandName(commands[end]!) === "auth") break;
    end++;
  }
  return commands.slice(first, end);
}

/** Empties both servers, then runs the commands. */
export async function runFromEmpty(servers: Servers, commands: readonly Args[]): Promise<Difference | undefined> {
  await Promise.all([servers.node.call("FLUSHALL"), servers.redis.call("FLUSHALL")]);
  return await run(servers, commands);
}

/** Limit of replays while a sequence is reduced. */
const REPLAYS_MAX = 400;

/** Removes commands as long as the replies still differ: large parts first, then smaller ones. */
async function shrink(
  servers: Servers,
  commands: readonly Args[],
  difference: Difference,
): Promise<readonly Args[]> {
  let shortest = commands.slice(0, difference.index + 1);
  let replays = 0;
  for (let size = shortest.length >> 1; size >= 1; size >>= 1) {
    for (let index = 0; index < shortest.length && replays < REPLAYS_MAX;) {
      const shorter = [...shortest.slice(0, index), ...shortest.slice(index + size)];
      replays++;
      const next = await runFromEmpty(servers, shorter);
      if (next === undefined) index += size;
      else shortest = shorter.slice(0, next.index + 1);
    }
  }
  return shortest;
}

/** Describes the difference: the reduced sequence, and both replies to its last command. */
export async function report(servers: Servers, commands: readonly Args[], difference: Difference): Promise<string> {
  const shortest = await shrink(servers, commands, difference);
  const { fault, actual, expected } = await runFromEmpty(servers, shortest) ?? difference;
  return [
    `${fault} to the last of these commands, run on empty servers:`,
    ...shortest.map((args) => `  ${showCommand(args)}`),
    `node:  ${showValue(actual)}`,
    `Redis: ${showValue(expected)}`,
  ].join("\n");
}
