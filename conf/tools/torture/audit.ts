/** Reads every key from every node, and compares what it finds with what the clients know. */
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { ErrorReply } from "../../../protocols/redis/wire/client/resp.ts";
import type { Reply } from "./client.ts";
import type { Finding } from "./ledger.ts";
import type { WrittenKey } from "./workload.ts";

/** What is wrong with a key on some of the nodes. */
export interface CopyFinding extends Omit<Finding, "kind"> {
  /** `different`: the replicas disagree. `unreadable`: a node returned an error. */
  readonly kind: Finding["kind"] | "different" | "unreadable";
  /** Names of the nodes. */
  readonly nodes: readonly string[];
}

/** Checks one key. `copies` has its value on each node, by node name. */
export function auditKey(key: WrittenKey, copies: ReadonlyMap<string, Reply>): readonly CopyFinding[] {
  const groups = new Map<string, { readonly value: Reply; readonly nodes: string[] }>();
  for (const [node, found] of copies) {
    const value = inOrder(key, found);
    const text = JSON.stringify(value);
    const group = groups.get(text);
    if (group === undefined) groups.set(text, { value, nodes: [node] });
    else group.nodes.push(node);
  }
  const findings: CopyFinding[] = [];
  for (const { value, nodes } of groups.values()) {
    if (value instanceof ErrorReply) {
      findings.push({ key: key.key, kind: "unreadable", count: 1, text: `can't be read: ${value.text}`, nodes });
    } else findings.push(...key.audit(value).map((finding) => ({ ...finding, nodes })));
  }
  if (groups.size > 1) {
    const [first, ...others] = groups.values();
    const text = others.map((other) => describeDifference(first!, other)).join("; ");
    findings.push({ key: key.key, kind: "different", count: 1, text, nodes: [...copies.keys()] });
  }
  return findings;
}

interface Group {
  readonly value: Reply;
  readonly nodes: readonly string[];
}

/** `differs from element 3 of 300: a on dc1 rack1; b on dc2 rack1`. */
function describeDifference(one: Group, other: Group): string {
  const on = ({ nodes }: Group, value: Reply | undefined) => `${textOf(value)} on ${nodes.join(", ")}`;
  const [a, b] = [one.value, other.value];
  if (!Array.isArray(a) || !Array.isArray(b)) return `differs: ${on(one, a)}; ${on(other, b)}`;
  const index = a.findIndex((element, i) => JSON.stringify(element) !== JSON.stringify(b[i]));
  const first = index < 0 ? a.length : index;
  const length = a.length === b.length ? a.length : `${a.length} and ${b.length}`;
  return `differs from element ${first + 1} of ${length}: ${on(one, a[first])}; ${on(other, b[first])}`;
}

function textOf(value: Reply | undefined): string {
  if (value === undefined || value === null) return "nothing";
  if (value instanceof ErrorReply) return value.text;
  return Array.isArray(value) ? value.map(textOf).join(" ") : String(value);
}

/** Sets and hashes have no order: their elements and fields are sorted. */
function inOrder({ command: [name] }: WrittenKey, value: Reply): Reply {
  if (!Array.isArray(value)) return value;
  if (name === "SMEMBERS") return value.map(String).sort();
  if (name !== "HGETALL") return value;
  return value.flatMap((field, i) => i % 2 === 0 ? [[String(field), value[i + 1]!]] : [])
    .sort(([a], [b]) => a! < b! ? -1 : 1).flat();
}

/**
 * True if the guarantees of this level allow the finding. At `dc_one`, a failing node's last writes can be lost, and
 * partitioned clients can receive the same number from INCR. Replicas must converge at every level.
 */
export function isAllowed({ kind }: Pick<CopyFinding, "kind">, level: Consistency): boolean {
  return level === Consistency.One && ["lost", "repeated", "stale"].includes(kind);
}
