/**
 * Most fields of a report (node_report.ts) rarely change. So after the first report on a connection to another
 * datacenter, a node sends only the difference: `[{ the changed fields }, [the names of the removed ones]]`.
 */
import { array, parse, record, string, tuple, unknown } from "valibot";
import { decode, encode } from "../lib/bytes.ts";

const OPENING_BRACKET = 0x5b;
const fields = record(string(), unknown());
const changes = tuple([fields, array(string())]);

function readFields(report: Uint8Array): Record<string, unknown> {
  return parse(fields, JSON.parse(decode(report)));
}

export function writeChanges(previous: Uint8Array, report: Uint8Array): Uint8Array {
  const [before, after] = [readFields(previous), readFields(report)];
  const changed = Object.entries(after).filter(([name, value]) =>
    JSON.stringify(value) !== JSON.stringify(before[name])
  );
  return encode(JSON.stringify([Object.fromEntries(changed), Object.keys(before).filter((name) => !(name in after))]));
}

/** Returns the whole report for a payload of either form. The result is empty, and so invalid, if the payload is. */
export function wholeReport(previous: Uint8Array, payload: Uint8Array): Uint8Array {
  if (payload[0] !== OPENING_BRACKET) return payload.slice();
  try {
    const [changed, removed] = parse(changes, JSON.parse(decode(payload)));
    const report = { ...readFields(previous), ...changed };
    for (const name of removed) delete report[name];
    return encode(JSON.stringify(report));
  } catch {
    return new Uint8Array(0);
  }
}
