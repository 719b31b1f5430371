/**
 * Checks that a transaction commits exactly if a single server's does. A client watches keys at several moments, between
 * random commands that may or may not change them. No failover may happen meanwhile.
 */
import type { Commands } from "./commands.ts";
import type { Choose } from "./generators/choose.ts";
import { type Args, showCommand } from "./resp_client.ts";
import { isNull, type RespValue } from "./resp_value.ts";

interface Client {
  pipeline(commands: readonly Args[]): Promise<readonly RespValue[]>;
}

/** Returns a pipeline that ends with EXEC. */
export function drawWatches(commands: Commands, choose: Choose): Args[] {
  const generator = choose.of(commands.generators);
  const draw = () => commands.draw(generator, choose);
  const earlier = choose.some(1, 8, draw);
  const pipeline: Args[] = [["FLUSHALL"], ...earlier.map(({ args }) => args)];
  for (let left = 1 + choose.below(2); left > 0; left--) {
    // A repeated write often changes nothing.
    const { args, keyIndexes } = choose.onceIn(2) ? choose.of(earlier) : draw();
    pipeline.push(["WATCH", args[choose.of(keyIndexes)]!, ...choose.maybe(4, choose.anyKey())], args);
  }
  return [...pipeline, ["MULTI"], ["PING"], ["EXEC"]];
}

/** Runs a pipeline of `drawWatches` on both. Returns undefined if their transactions end alike. */
export async function findWatchViolation(
  pipeline: readonly Args[],
  cluster: Client,
  reference: Client,
): Promise<string | undefined> {
  const endOf = async (client: Client) => {
    const reply = (await client.pipeline(pipeline)).at(-1)!;
    return isNull(reply) ? "an abort" : reply.items === undefined ? reply.text : "a commit";
  };
  const [actual, expected] = [await endOf(cluster), await endOf(reference)];
  return actual === expected
    ? undefined
    : `expected ${expected}, got ${actual}: ${pipeline.map(showCommand).join("; ")}`;
}
