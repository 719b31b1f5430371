/** Replies with members of sorted sets, written straight from where they are stored. */
import type { ValueWriter } from "../../../core/pipeline/reply_writer.ts";
import type { Call } from "./call.ts";

/** Only names; names and scores in turn; or an array for each pair. */
export const MemberForm = { Names: 0, Flat: 1, Pairs: 2 } as const;
export type MemberForm = typeof MemberForm[keyof typeof MemberForm];

/** How most commands reply: RESP3 has pairs. */
export function usualForm({ replyFormat }: ValueWriter, withScores: boolean): MemberForm {
  if (!withScores) return MemberForm.Names;
  return replyFormat === 1 ? MemberForm.Pairs : MemberForm.Flat;
}

/** Begins an array of `count` members. */
export function writeHead(out: ValueWriter, count: number, form: MemberForm): void {
  out.array(form === MemberForm.Flat ? 2 * count : count);
}
export function writeMember(call: Call, id: number, member: number, form: MemberForm): void {
  writeMemberOf(call, call.dataset.keyspace.valueOf(id), member, form);
}
/** Like `writeMember`, for a set that needn't belong to a key. */
export function writeMemberOf({ out, dataset }: Call, set: number, member: number, form: MemberForm): void {
  const { elements } = dataset.sortedSets;
  if (form === MemberForm.Pairs) out.array(2);
  const { bytes, start, end } = elements.name(set, member);
  out.bulk(bytes, start, end);
  if (form !== MemberForm.Names) out.double(elements.scoreOf(set, member));
}

/** Writes the members that are selected. */
export function writeSelected(call: Call, id: number, form: MemberForm): void {
  const { sortedSets, keyspace } = call.dataset;
  writeHead(call.out, sortedSets.count, form);
  if (sortedSets.count === 0) return;
  const set = keyspace.valueOf(id);
  sortedSets.read(id);
  for (let member = sortedSets.next(); member !== 0; member = sortedSets.next()) writeMemberOf(call, set, member, form);
}
