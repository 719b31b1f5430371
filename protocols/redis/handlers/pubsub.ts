/** PUBSUB in scripts, which can't wait for other nodes. Clients get their answers from the node (answers/pubsub.ts). */
import type { EngineHost } from "../../../core/contracts/engine_host.ts";
import { Glob } from "../../../core/lib/glob.ts";
import { ChannelKind } from "../../../core/pipeline/request.ts";
import { fail, wrongSubcommand } from "../../../core/storage/embedded/command_error.ts";
import type { Call, Handler } from "./call.ts";
import { writeData } from "./reply_data.ts";

function hostOf({ dialects: { host } }: Call): EngineHost {
  if (host?.isLeaderless() === false) return host;
  return fail("ERR PUBSUB in a script needs ordered replication, because each replica would get a different reply");
}

function namesOf(call: Call, kind: ChannelKind): readonly Uint8Array[] {
  return hostOf(call).listSubscriptions(kind) ??
    fail("ERR a script can't list the subscriptions at other nodes; send this PUBSUB command outside the script");
}

export function channels(kind: ChannelKind): Handler {
  return (call) => {
    if (call.argCount > 3) throw wrongSubcommand(call);
    const glob = call.argCount === 3 ? new Glob(call.arg(2)) : undefined;
    writeData(call.out, namesOf(call, kind).filter((name) => glob?.matches(name) ?? true));
  };
}

export function numsub(kind: ChannelKind): Handler {
  return (call) => {
    const names = Array.from({ length: call.argCount - 2 }, (_, i) => call.arg(i + 2));
    const count = (name: Uint8Array) =>
      hostOf(call).countSubscribers(kind, name) ??
        fail("ERR a script can't count the subscribers at other nodes; send this PUBSUB command outside the script");
    writeData(call.out, names.flatMap((name) => [name, count(name)]));
  };
}

export const numpat: Handler = (call) => call.out.integer(namesOf(call, ChannelKind.Pattern).length);
