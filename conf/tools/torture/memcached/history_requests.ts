/**
 * The Memcached requests whose histories are checked for linearizability, and what their replies say about the key.
 *
 *     kind       requests
 *     register   get, set, add, replace, append, prepend, delete, gat, and gets followed by cas
 *     lock       get, add, delete
 *     counter    get, add, incr, decr, and gets followed by cas
 */
import type { Reply } from "../client.ts";
import type { Exchange, HistoryKind, Request, RequestContext } from "../history_requests.ts";
import { PRESENT, type Read, type ReadsAndWrites, type Value } from "../linearizability.ts";

/** Longer than any run, in seconds. */
export const EXPIRY = "86400";
/** Counters start this far apart, so that they never have the same value twice by chance, and never reach 0. */
const COUNTER_STEP = 1_000_000;

const reading = (key: string, read: Read): ReadsAndWrites => ({ reads: { [key]: read }, writes: {} });

/** Returns the step that `steps` has for the reply. Any other reply has read a value that the check then reports. */
function stepFor(key: string, reply: Reply, steps: Readonly<Record<string, ReadsAndWrites>>): ReadsAndWrites {
  return steps[String(reply)] ?? reading(key, `the reply ${reply}`);
}

/** Reads the reply to a retrieval of one key. */
export function itemOf(reply: Reply): { readonly value: Value; readonly flags?: string; readonly cas?: string } {
  if (!Array.isArray(reply) || reply.length > 1) return { value: `the reply ${reply}` };
  if (reply.length === 0) return { value: null };
  const [, value, flags, cas] = reply[0] as [string, string, string, string];
  // A number that has become shorter is padded with spaces.
  return { value: value.trimEnd(), flags, cas };
}

const get: Request = async (exchange, { keys: [key] }) =>
  reading(key!, itemOf(await exchange.call(["get", key!])).value);

const getAndTouch: Request = async (exchange, { keys: [key] }) =>
  reading(key!, itemOf(await exchange.call(["gat", EXPIRY, key!])).value);

/** Sends a storage command, which takes `step` if it stores the value, and has otherwise read `refusal`. */
async function store(
  exchange: Exchange,
  name: string,
  { keys: [key], value }: RequestContext,
  step: ReadsAndWrites,
  refusal?: null | typeof PRESENT,
): Promise<ReadsAndWrites> {
  const reply = await exchange.call([name, key!, "0", "0", value], step);
  return stepFor(key!, reply, { STORED: step, ...refusal !== undefined && { NOT_STORED: reading(key!, refusal) } });
}

const writesOf = ({ keys: [key], value }: RequestContext) => ({ [key!]: value });

const set: Request = (exchange, context) => store(exchange, "set", context, { reads: {}, writes: writesOf(context) });

const add: Request = (exchange, context) =>
  store(exchange, "add", context, { reads: { [context.keys[0]!]: null }, writes: writesOf(context) }, PRESENT);

const replace: Request = (exchange, context) =>
  store(exchange, "replace", context, { reads: { [context.keys[0]!]: PRESENT }, writes: writesOf(context) }, null);

const updating = (key: string, apply: (old: string) => string) => ({
  ...reading(key, PRESENT),
  update: { key, apply },
});

function extend(name: "append" | "prepend"): Request {
  return (exchange, context) => {
    const { keys: [key], value } = context;
    return store(exchange, name, context, updating(key!, (old) => name === "append" ? old + value : value + old), null);
  };
}

const remove: Request = async (exchange, { keys: [key] }) => {
  const step = { reads: { [key!]: PRESENT }, writes: { [key!]: null } } as const;
  return stepFor(key!, await exchange.call(["delete", key!], step), { DELETED: step, NOT_FOUND: reading(key!, null) });
};

function count(name: "incr" | "decr"): Request {
  return async (exchange, { keys: [key], random }) => {
    const amount = 1 + random.below(9);
    const delta = name === "incr" ? amount : -amount;
    const reply = await exchange.call([name, key!, `${amount}`], updating(key!, (old) => `${Number(old) + delta}`));
    if (!/^\d+$/.test(String(reply))) return stepFor(key!, reply, { NOT_FOUND: reading(key!, null) });
    return { reads: { [key!]: `${Number(reply) - delta}` }, writes: { [key!]: String(reply) } };
  };
}

/** With `isExact`, `EXISTS` proves that the value has changed. Otherwise only the `gets` has proved something. */
function compareAndSwap(isExact: boolean): Request {
  return async (exchange, context) => {
    const { keys: [key], value } = context;
    const { value: old, cas } = itemOf(await exchange.call(["gets", key!]));
    if (cas === undefined) return reading(key!, old);
    const step = { reads: { [key!]: old }, writes: writesOf(context) };
    return stepFor(key!, await exchange.call(["cas", key!, "0", "0", cas, value], step), {
      STORED: step,
      EXISTS: reading(key!, isExact ? { otherThan: old! } : old),
      NOT_FOUND: reading(key!, null),
    });
  };
}

/** The request, with a number in place of its unique value. */
function withNumber(request: Request): Request {
  return (exchange, context) => request(exchange, { ...context, value: `${COUNTER_STEP * context.serial}` });
}

/** `keepsCas`: CAS values survive a failover, as they do in the embedded engine. */
export function memcachedKinds(keepsCas: boolean): readonly HistoryKind[] {
  const cas = compareAndSwap(keepsCas);
  const writes = {
    register: [set, add, replace, extend("append"), extend("prepend"), remove, getAndTouch, cas, cas, cas],
    lock: [add, remove],
    // A counter can return to a value, with another CAS value.
    counter: [withNumber(add), count("incr"), count("incr"), count("decr"), withNumber(compareAndSwap(false))],
  };
  return Object.entries(writes).map(([kind, writes]) => ({ keysOf: (name) => [`${kind}:${name}`], read: get, writes }));
}
