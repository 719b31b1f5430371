/**
 * Queries about the members of the cluster, and the operator's commands to force-remove or replace one.
 */
import type { Standing } from "../../contracts/gossip_port.ts";
import type { Rejection } from "../../reports/node_report.ts";
import { type Place, sharesToken, type TopologyNode } from "../../ring/topology.ts";
import { addressOf } from "../../system/transport.ts";
import { identityOf } from "../cluster/locations.ts";
import type { LogPeers } from "./log_peers.ts";
import { type Candidate, consentTo } from "./admission.ts";
import { describeLoss } from "./loss.ts";
import { isAgreed } from "../cluster/cluster_config.ts";
import type { Reconfigurator } from "./reconfigurator.ts";
import { memberAt, standingOf } from "../cluster/roster.ts";

export class Members {
  readonly #reconfigurator: Reconfigurator;
  readonly #peers: LogPeers;
  readonly #onChange: () => void;

  constructor(reconfigurator: Reconfigurator, peers: LogPeers, onChange: () => void) {
    this.#reconfigurator = reconfigurator;
    this.#peers = peers;
    this.#onChange = onChange;
  }

  /** This node waits to be admitted in the place of a member. */
  get isCandidate(): boolean {
    return this.#reconfigurator.isCandidate;
  }
  get candidates(): readonly Candidate[] {
    return this.#reconfigurator.candidates;
  }
  /** The id of the data that holds this place, according to the roster. */
  idAt(place: Place): string | undefined {
    return memberAt(this.#reconfigurator.config.roster, identityOf(place));
  }
  standingOf(place: Place, id: string | undefined): Standing {
    return standingOf(this.#reconfigurator.config.roster, identityOf(place), id);
  }
  /** The member in this place is this node, or is connected to it. */
  isRunning(place: Place): boolean {
    const member = this.#memberAt(place);
    if (member === undefined) return false;
    return member.index === 0 ? this.#reconfigurator.standing === "member" : this.#peers.isMemberConnected(member);
  }
  /** Why the node with this address and id must not run in this place; undefined if it may. */
  findRejection(place: Place, address: string, id: string): Rejection | undefined {
    const member = this.#memberAt(place);
    const listed = member && addressOf(member) !== address ? addressOf(member) : undefined;
    if (this.standingOf(place, id) === "replaced") return { reason: "replaced", holder: listed };
    if (member === undefined) return undefined;
    const isSelf = member.index === 0;
    const holder = isSelf ? this.isRunning(place) && listed : this.#peers.findRunningHolder(member, address, id);
    if (!holder) return undefined;
    const announced = isSelf ? this.#reconfigurator.announcement : this.#peers.lastAnnouncementOf(member);
    return { reason: "taken", holder, holderId: announced?.admission?.id };
  }
  /** What may be lost without the member in this place, as a phrase to follow its address; undefined if nothing. */
  describeLoss(place: Place, isDown?: (node: TopologyNode) => boolean): string | undefined {
    const member = this.#memberAt(place);
    const loss = member && this.#reconfigurator.lossOf(member, isDown);
    return loss && describeLoss(loss);
  }
  #memberAt(place: Place): TopologyNode | undefined {
    return this.#reconfigurator.topology.voters.find((node) => sharesToken(node, place));
  }

  /** Declares that a node which is down won't come back. Returns false if there is no agreed ring. */
  forceRemove(node: TopologyNode, losesKeys: boolean): boolean {
    if (!isAgreed(this.#reconfigurator.config)) return false;
    this.#reconfigurator.desired.forceRemove(node, losesKeys);
    this.#onChange();
    return true;
  }
  /** Records that an operator accepts the data loss that admitting this candidate may cause. */
  consent({ node, id }: Candidate): void {
    const { desired } = this.#reconfigurator;
    desired.consents = [...new Set(desired.consents).add(consentTo(node, id))];
    this.#onChange();
  }
}
