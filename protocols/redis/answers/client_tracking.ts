/** CLIENT TRACKING, CACHING, TRACKINGINFO and GETREDIR: which keys the client caches (core/pubsub/tracking.ts). */
import { decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import type { TrackingOptions } from "../../../core/pubsub/tracking.ts";
import { isInteger } from "../wire/integers.ts";
import { Problem } from "../wire/problem.ts";
import type { Call, Handler } from "./call.ts";

export const NO_SUCH_CLIENT = "ERR The client ID you want redirect to does not exist";

interface TrackingArgs {
  redirect: number;
  isBroadcast: boolean;
  optIn: boolean;
  optOut: boolean;
  noLoop: boolean;
  /** The prefixes of keys, in latin-1. */
  readonly prefixes: string[];
}

/** Reads the options. Returns an error if they are invalid. */
function readOptions({ args, request, node }: Call): TrackingArgs | Problem {
  const words: TrackingArgs = {
    redirect: 0,
    isBroadcast: false,
    optIn: false,
    optOut: false,
    noLoop: false,
    prefixes: [],
  };
  for (let arg = 3; arg < args.length; arg++) {
    const word = args[arg]!.toLowerCase();
    if (word === "bcast") words.isBroadcast = true;
    else if (word === "optin") words.optIn = true;
    else if (word === "optout") words.optOut = true;
    else if (word === "noloop") words.noLoop = true;
    else if (word === "prefix" && arg + 1 < args.length) words.prefixes.push(decodeLatin1(request.arg(++arg)));
    else if (word === "redirect" && arg + 1 < args.length) {
      if (words.redirect !== 0) return new Problem("ERR A client can only redirect to a single other client");
      if (!isInteger(args[++arg]!)) return new Problem("ERR value is not an integer or out of range");
      words.redirect = Number(args[arg]);
      // A client of another worker is verified afterwards (workers.ts).
      const isRemote = node.workers?.holderOf(words.redirect) !== undefined;
      if (!isRemote && node.clients.find(words.redirect) === undefined) return new Problem(NO_SUCH_CLIENT);
    } else return new Problem("ERR syntax error");
  }
  return words;
}

/** Returns an error if the options conflict with each other, or with the client's current options. */
function conflictOf(words: TrackingArgs, before: TrackingOptions | undefined): string | undefined {
  const { isBroadcast, optIn, optOut, prefixes } = words;
  const different = "before disabling tracking for this client, and then re-enabling it with a different mode.";
  if (!isBroadcast && prefixes.length > 0) return "ERR PREFIX option requires BCAST mode to be enabled";
  if (before !== undefined && isBroadcast !== (before.prefixes !== undefined)) {
    return `ERR You can't switch BCAST mode on/off ${different}`;
  }
  if (isBroadcast && (optIn || optOut)) return "ERR OPTIN and OPTOUT are not compatible with BCAST";
  if (optIn && optOut) return "ERR You can't specify both OPTIN mode and OPTOUT mode";
  if ((optIn && before?.opt === "out") || (optOut && before?.opt === "in")) {
    return `ERR You can't switch OPTIN/OPTOUT mode ${different}`;
  }
  for (const [i, prefix] of prefixes.entries()) {
    const old = before?.prefixes?.find((other) => overlap(prefix, other));
    const rest = "Prefixes for a single client must not overlap.";
    if (old !== undefined) return `ERR Prefix '${prefix}' overlaps with an existing prefix '${old}'. ${rest}`;
    const other = prefixes.slice(i + 1).find((other) => overlap(prefix, other));
    if (other !== undefined) return `ERR Prefix '${prefix}' overlaps with another provided prefix '${other}'. ${rest}`;
  }
  return undefined;
}
function overlap(a: string, b: string): boolean {
  return a.startsWith(b) || b.startsWith(a);
}

function track(call: Call): void {
  const { args, client, node: { gate, ring: { hasLegacyPeers }, keyChanges, tracking }, out } = call;
  const mode = args[2]!.toLowerCase();
  const words = readOptions(call);
  if (words instanceof Problem) return out.error(words.text);
  if (mode === "off") tracking.end(client);
  else if (mode !== "on") return out.error("ERR syntax error");
  else {
    const before = tracking.find(client)?.options;
    const conflict = conflictOf(words, before);
    if (conflict !== undefined) return out.error(conflict);
    if (!keyChanges.isPossible) return out.error("ERR CLIENT TRACKING: the datastore doesn't report which keys change");
    if (hasLegacyPeers) return out.error("ERR CLIENT TRACKING: nodes of C Dynomite don't report which keys change");
    const { redirect, isBroadcast, optIn, optOut, noLoop, prefixes } = words;
    const added = prefixes.length === 0 && before?.prefixes === undefined ? [""] : prefixes;
    tracking.begin(client, {
      prefixes: isBroadcast ? [...before?.prefixes ?? [], ...added] : undefined,
      opt: optIn ? "in" : optOut ? "out" : undefined,
      noLoop,
      redirect,
    });
  }
  gate.update();
  out.status("OK");
}

function setCaching({ args, client, node: { tracking }, out }: Call): void {
  const tracked = tracking.find(client);
  const opt = tracked?.options.opt;
  if (tracked === undefined) {
    return out.error(
      "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled",
    );
  }
  const word = args[2]!.toLowerCase();
  if (word !== "yes" && word !== "no") return out.error("ERR syntax error");
  if (word === "yes" && opt !== "in") {
    return out.error("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.");
  }
  if (word === "no" && opt !== "out") {
    return out.error("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.");
  }
  tracked.caching = word === "yes";
  out.status("OK");
}

function describe({ client, node: { tracking }, out }: Call): void {
  const tracked = tracking.find(client);
  const { prefixes, opt, noLoop, redirect } = tracked?.options ?? { redirect: -1 };
  const flags = [tracked === undefined ? "off" : "on"];
  if (prefixes !== undefined) flags.push("bcast");
  if (opt !== undefined) flags.push(`opt${opt}`);
  if (tracked?.caching !== undefined) flags.push(`caching-${tracked.caching ? "yes" : "no"}`);
  if (noLoop) flags.push("noloop");
  if (tracked?.isBroken) flags.push("broken_redirect");
  out.map(3);
  out.bulkText("flags");
  out.set(flags.length);
  for (const flag of flags) out.bulkText(flag);
  out.bulkText("redirect");
  out.integer(redirect);
  out.bulkText("prefixes");
  out.array(prefixes?.length ?? 0);
  for (const prefix of prefixes ?? []) out.bulk(encodeLatin1(prefix));
}

export const trackingHandlers: Readonly<Record<string, Handler>> = {
  "client|tracking": track,
  "client|caching": setCaching,
  "client|trackinginfo": describe,
  "client|getredir": ({ client, node, out }) => out.integer(node.tracking.find(client)?.options.redirect ?? -1),
};
