/**
 * Which nodes have the keys of a single rack. Without logs nothing stores that, and the seeds only say which nodes
 * should have them. So the nodes tell each other, and after a start of the whole cluster they see it from their data:
 *
 *     a node has keys               it has those of its ranges
 *     it has none, and others have  it is new: the nodes with the next tokens have the keys of its ranges
 *     no node has any               all own their ranges
 *
 * Requests use this ring until a handover has moved the keys (handover.ts).
 */
import { isSamePlace, sharesToken } from "../../ring/topology.ts";
import { type Announcement, Phase, type RingNode } from "./log_mode.ts";

/** A node of the ring that the seeds describe, and what it said last. */
export interface ListedNode {
  readonly node: RingNode;
  readonly announcement: Announcement | undefined;
}

export class HeldRing {
  /** Empty if that isn't known, or if there are several racks. */
  nodes: readonly RingNode[] = [];
  /** No handover has made this ring. So a further node with keys has been a member before. */
  isOpen = true;
  /** Nodes that were listed at the start, and haven't said whether they have keys. */
  #presumed: readonly RingNode[] = [];

  /** The ring of requests. Empty: that of the seeds. */
  get used(): readonly RingNode[] {
    return this.nodes.length === 0 ? [] : withFurther(this.nodes, this.#presumed);
  }
  get presumed(): readonly RingNode[] {
    return this.#presumed;
  }

  /** All nodes have changed to this ring together. */
  set(ring: readonly RingNode[]): void {
    this.nodes = ring;
    this.isOpen = ring.length === 0;
    this.#presumed = [];
  }
  /** It is unknown which of these nodes have keys. */
  presume(ring: readonly RingNode[]): void {
    if (this.isOpen) this.#presumed = ring;
  }
  add(nodes: readonly RingNode[]): void {
    this.nodes = withFurther(this.nodes, nodes);
  }

  /** Takes over what the others know. `number`: that of the mode. */
  learn(listed: readonly ListedNode[], number: number): void {
    for (const { announcement } of listed) {
      const mode = announcement?.handover && announcement.mode;
      if (mode?.number === number && mode.phase === Phase.None) this.add(mode.ring);
    }
    const silent = listed.filter(({ announcement }) => announcement?.handover?.hasOwnKeys === undefined);
    this.#presumed = this.#presumed.filter((other) => silent.some(({ node }) => isSamePlace(node, other)));
  }
  /** Concludes from the data of the nodes. */
  infer(listed: readonly ListedNode[]): void {
    if (!this.isOpen) return;
    this.add(listed.filter(({ announcement }) => announcement?.handover?.hasOwnKeys).map(({ node }) => node));
    const ring = listed[0]?.announcement?.ring;
    const areEmpty = listed.every(({ announcement }) =>
      announcement?.handover?.hasOwnKeys === false && announcement.ring === ring
    );
    if (this.nodes.length === 0 && listed.length > 1 && areEmpty) this.add(listed.map(({ node }) => node));
  }
}

/** A node that was restarted with other tokens still has the keys of its former ones. */
function withFurther(ring: readonly RingNode[], nodes: readonly RingNode[]): readonly RingNode[] {
  const further = nodes.filter((node) => !ring.some((other) => sharesToken(node, other)));
  return further.length === 0 ? ring : [...ring, ...further];
}
