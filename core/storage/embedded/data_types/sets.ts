/** Sets. Their members and order are defined by memory/member_sets.ts. */
import type { Changes } from "../file/changes.ts";
import type { Keyspace } from "../keyspace.ts";
import type { Arena } from "../memory/arena.ts";
import { MemberSets } from "../memory/member_sets.ts";
import { Collection } from "./collection.ts";

export class Sets extends Collection<MemberSets> {
  constructor(arena: Arena, keyspace: Keyspace) {
    super(new MemberSets(arena), keyspace);
  }

  /** Whether the set has the member `bytes[start, end)`. False if `id` is 0. */
  has(id: number, bytes: Uint8Array, start = 0, end: number = bytes.length): boolean {
    return id !== 0 && this.elements.find(this.keyspace.valueOf(id), bytes, start, end) !== 0;
  }

  /** Returns true if the member is new. */
  add(id: number, bytes: Uint8Array, start = 0, end: number = bytes.length): boolean {
    const { keyspace } = this;
    if (this.has(id, bytes, start, end)) return false;
    if (keyspace.undo.covers(id)) this.#saveMember(id, bytes.subarray(start, end), true);
    keyspace.readers.of(id)?.onElement(bytes.subarray(start, end));
    keyspace.setValue(id, this.elements.add(keyspace.valueOf(id), bytes, start, end));
    keyspace.changes.member(id, bytes, start, end);
    return true;
  }

  /** Returns true if the member existed. */
  delete(id: number, name: Uint8Array): boolean {
    const member = this.elements.find(this.keyspace.valueOf(id), name);
    if (member !== 0) this.remove(id, member);
    return member !== 0;
  }
  remove(id: number, member: number): void {
    const { keyspace } = this;
    if (keyspace.undo.covers(id)) this.#saveMember(id, this.nameOf(id, member), false);
    this.recordRemoval(id, member);
    keyspace.setValue(id, this.elements.remove(keyspace.valueOf(id), member));
  }

  /** Copies of all members. */
  all(id: number): Uint8Array[] {
    return this.elementsOf(id).map((member) => this.nameOf(id, member).slice());
  }
  recordElement(id: number, member: number, changes: Changes): void {
    const { bytes, start, end } = this.elements.name(this.keyspace.valueOf(id), member);
    changes.member(id, bytes, start, end);
  }

  /** Adds a step to the undo log. The opposite change restores the members, but not always their order. */
  #saveMember(id: number, name: Uint8Array, isAdded: boolean): void {
    const { elements, keyspace, keyspace: { undo } } = this;
    const before = keyspace.valueOf(id);
    const wasTable = !elements.isPacked(before);
    const losesOrder = !wasTable && elements.hasOwnOrder(before) && !(isAdded && elements.hasRoom(before, name.length));
    const saved = undo.save(name);
    if (losesOrder) undo.save(elements.packs.contentOf(before));
    undo.add(id, () => {
      const next = undo.reader(saved);
      if (isAdded) this.delete(id, next());
      else this.add(id, next());
      const set = keyspace.valueOf(id);
      if (losesOrder) {
        elements.free(set);
        keyspace.setValue(id, elements.packs.from(next()));
      } else if (wasTable && elements.isPacked(set)) keyspace.setValue(id, elements.unpack(set));
      else return;
      keyspace.lifecycle.recordAnew(id);
    });
  }
}
