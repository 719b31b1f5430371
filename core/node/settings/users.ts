/**
 * Keeps one set of users on all nodes. Each node starts with the users of its configuration and its ACL file. Later
 * changes by clients apply on all nodes, and take precedence over the files (user_changes.ts):
 *
 *     changed, loaded, saved    a client has sent ACL SETUSER, DELUSER, LOAD or SAVE: the others are told, and the
 *                               client gets its reply when they know
 *     receive, save             a peer has sent such a change
 *     compare                   a peer has different changes: one of the two nodes was unavailable
 *
 * That is the way of a leaderless cluster, and of a static one before `Feature.StaticState`. In all others,
 * cluster_state.ts spreads the changes. They are stored in the cluster map, and beside the ACL file.
 */
import { ChangeKind } from "../../contracts/datastore.ts";
import { decodeLatin1, encodeLatin1 } from "../../lib/bytes.ts";
import type { Clock } from "../../system/clock.ts";
import { type Logger, messageOf } from "../../system/logger.ts";
import type { Peer } from "../../net/peer.ts";
import type { Protocol } from "../../frontend/protocol.ts";
import { SendFlags } from "../../contracts/replica.ts";
import { Reply, type ReplySink } from "../../pipeline/reply.ts";
import type { NodeReport } from "../../reports/node_report.ts";
import { nameIn, UserChanges } from "./user_changes.ts";
import { type AclFile, labelOf, type UserDirectory, type UserSharing } from "../../contracts/users.ts";

export interface SettingsPeer extends Pick<Peer, "up" | "legacy" | "send"> {
  readonly report: Pick<NodeReport, "users" | "filedDeletions" | "configured"> | undefined;
}

export interface SharedUsersNode {
  /** Undefined for a protocol without users: then nothing is shared. */
  readonly auth: { readonly users: UserDirectory | undefined };
  readonly options: { readonly aclFile?: AclFile | undefined };
  readonly parts: { readonly protocol: Pick<Protocol, "pubsub"> };
  readonly peers: { list(): readonly SettingsPeer[] };
  readonly clock: Clock;
  readonly logger: Logger;
}

/** What the users need of the other settings. */
export interface UserParts {
  /** When the cluster's password was last changed; 0 for never. */
  passwordChangedAt(): number;
  /** A client of this node has changed the default user. */
  onDefaultChanged(at: number): void;
  /** Users were replaced, which may have brought back an older password. */
  onApplied(): void;
  /** The time for a change in a cluster that agrees on changes; undefined in any other. */
  agreedTime(): number | undefined;
  /** Stores the changes in the cluster map. */
  store(): void;
}

/** A broadcast to the peers, pending until each of them has answered or failed. */
interface Broadcast {
  left: number;
  readonly waiting: (() => void)[];
}

/** The user whose password is `requirepass`. */
export const DEFAULT_USER = "default";
const NO_REPLY = new Reply();

export class SharedUsers implements UserSharing {
  readonly #node: SharedUsersNode;
  readonly #parts: UserParts;
  readonly #changes = new UserChanges();
  #latest: Broadcast = { left: 0, waiting: [] };
  #cannotStore = false;
  /** The users that this node's ACL file may have. Without their deletions, a restart would bring them back. */
  #filed: ReadonlySet<string | undefined> = new Set();

  constructor(node: SharedUsersNode, parts: UserParts) {
    this.#parts = parts;
    this.#node = node;
  }

  /** A digest of the user changes, which peers compare with their own. */
  get digest(): string {
    return this.#changes.digest;
  }
  get latest(): number {
    return this.#changes.latest;
  }
  get changes(): string {
    return this.#changes.write();
  }

  /** The deleted users whose deletion this node no longer needs for itself. */
  get droppable(): readonly string[] {
    return this.#changes.deleted.filter((name) => !this.#filed.has(name));
  }
  /** The other deleted users, which this node's ACL file may still have. */
  get filedDeletions(): readonly string[] {
    return this.#changes.deleted.filter((name) => this.#filed.has(name));
  }
  /**
   * For a cluster without an agreed state: drops the deletions that all nodes have. A peer that has reported this
   * node's digest has no other changes, and stamps its next ones later. C Dynomite has no users.
   */
  dropIfShared(): void {
    const peers = this.#node.peers.list().filter(({ legacy }) => !legacy);
    const agrees = ({ up, report }: SettingsPeer) =>
      up && report?.users === this.digest && report.filedDeletions !== undefined;
    if (this.#isAgreed || this.digest === "" || !peers.every(agrees)) return;
    const filed = new Set(peers.flatMap(({ report }) => report!.filedDeletions!));
    const names = this.droppable.filter((name) => !filed.has(name));
    if (names.length > 0) this.drop(names, this.latest, this.#node.peers.list().length === 0);
  }
  /** See `UserChanges.drop`. */
  drop(names: readonly string[], at: number, isAlone: boolean): void {
    this.#changes.drop(names, at, isAlone);
    this.#store();
  }
  /** To be called when the ACL file has been read, or is written. A write that fails leaves the `former` users there. */
  #noteFile(former: Iterable<string | undefined> = []): void {
    const { auth: { users }, options: { aclFile } } = this.#node;
    if (aclFile !== undefined) this.#filed = new Set([...former, ...users!.lines.map(nameIn)]);
  }

  /** When a client last changed the default user; 0 for never. */
  get timeOfDefault(): number {
    return this.#changes.timeOf(DEFAULT_USER);
  }
  /** When a client last changed the default user, or loaded the ACL file; 0 for never. */
  get defaultChangedAt(): number {
    return Math.max(this.timeOfDefault, this.#changes.loadedAt);
  }
  /**
   * The time for a new change. Clocks differ, so it is forced to be after the last change of the cluster's password.
   */
  get #now(): number {
    return Math.max(this.#parts.agreedTime() ?? this.#node.clock.wall(), this.#parts.passwordChangedAt() + 1);
  }

  get #isAgreed(): boolean {
    return this.#parts.agreedTime() !== undefined;
  }

  /**
   * Applies the changes that are stored beside the ACL file. To be called when the ACL file was loaded. Throws if they
   * can't be read.
   */
  restore(): void {
    const { options: { aclFile }, logger } = this.#node;
    this.#noteFile();
    const stored = aclFile?.readChanges();
    if (stored === undefined) return this.#parts.onApplied();
    const { names, wrongLine } = this.#changes.merge(decodeLatin1(stored));
    if (wrongLine !== undefined) throw new Error(`line ${wrongLine}: expected a change of a user`);
    this.#apply(names);
    if (names.length === 0) return;
    logger.notice(
      "users {names} were changed by clients, which takes precedence over the ACL file. Run ACL LOAD to " +
        "restore the users from the files on all nodes",
      { category: "clients", names: labelOf(names) },
    );
  }

  // ---- Clients of this node
  changed(names: readonly string[]): void {
    const { users } = this.#node.auth;
    for (const name of names) this.#changes.set(name, users!.lineOf(name), this.#now, this.#isAgreed);
    if (names.includes(DEFAULT_USER)) this.#parts.onDefaultChanged(this.timeOfDefault);
    this.#store();
    this.#tell(ChangeKind.Users, this.#changes.writeChanges(names));
  }
  loaded(): void {
    const { users } = this.#node.auth;
    this.#noteFile();
    this.#changes.load(users!.lines, this.#now);
    this.#store();
    this.#tell(ChangeKind.Users, this.#changes.write());
  }
  saved(): void {
    this.#noteFile(this.#filed);
    this.#tell(ChangeKind.SaveUsers, "");
  }
  whenKnown(sink: ReplySink, target: number): void {
    const { left, waiting } = this.#latest;
    const answer = () => void sink.onReply(target, NO_REPLY);
    if (left === 0) answer();
    else waiting.push(answer);
  }

  // ---- Other nodes
  #tell(kind: ChangeKind, text: string): void {
    const isSent = kind !== ChangeKind.Users || !this.#isAgreed;
    const peers = this.#node.peers.list().filter(({ up, legacy }) => isSent && up && !legacy);
    const broadcast = this.#latest = { left: peers.length, waiting: [] as (() => void)[] };
    const settle = () => {
      if (--broadcast.left === 0) { for (const answer of broadcast.waiting) answer(); }
      return false;
    };
    for (const peer of peers) this.#send(peer, kind, text, { onReply: settle, onFailure: settle });
  }
  #send(peer: SettingsPeer, kind: ChangeKind, text: string, sink: ReplySink): void {
    const message = this.#node.parts.protocol.pubsub!.datastoreChanges.build(kind, [encodeLatin1(text)]);
    peer.send(message, sink, 0, SendFlags.Subscribers);
  }
  /** Sends the changes to a peer whose digest differs. To be called after its report, and after connecting to it. */
  compare(peer: SettingsPeer): void {
    const theirs = this.#isAgreed ? undefined : peer.report?.users;
    if (this.#node.auth.users === undefined || theirs === undefined || theirs === this.digest || !peer.up) return;
    this.#send(peer, ChangeKind.Users, this.#changes.write(), { onReply: () => false, onFailure: () => {} });
  }

  receive(text: string, source = "another node"): readonly string[] {
    const { auth: { users }, logger } = this.#node;
    if (users === undefined) return [];
    const { digest } = this;
    const { isLoaded, names } = this.#changes.merge(text);
    if (this.digest !== digest) this.#store();
    if (!isLoaded && names.length === 0) return [];
    if (isLoaded) this.#reload();
    const changed = isLoaded ? this.#changes.names : names;
    this.#apply(changed);
    logger.notice("{source} has changed users: {names}", {
      category: "clients",
      source,
      names: isLoaded ? "ACL LOAD" : labelOf(names),
    });
    return changed;
  }
  #apply(names: readonly string[]): void {
    const { auth: { users }, logger } = this.#node;
    for (const name of names) {
      const problem = users!.replace(name, this.#changes.lineOf(name));
      if (problem === undefined) continue;
      logger.error("user {user} was changed at another node, but can't be changed here: {problem}", {
        category: "clients",
        user: labelOf([name]),
        problem,
      });
    }
    this.#parts.onApplied();
  }
  /** Sets `requirepass`. A later change of the default user takes precedence. */
  usePassword(password: string | undefined): void {
    this.#node.auth.users?.setPassword(password);
    if (this.timeOfDefault > 0) this.#apply([DEFAULT_USER]);
  }
  /** Files are deployed to each machine, so each node reads its own. */
  #reload(): void {
    const { auth: { users }, options: { aclFile }, logger } = this.#node;
    const theirs = encodeLatin1(this.#changes.file.join("\n"));
    let problem: string | undefined;
    try {
      problem = users!.load(aclFile?.read() ?? theirs, true)[0];
    } catch (error) {
      problem = messageOf(error);
    }
    if (problem === undefined) return this.#noteFile();
    logger.error("the ACL file can't be loaded, so the users of another node are used: {problem}", {
      category: "clients",
      problem,
    });
    users!.load(theirs, true);
  }
  save(): void {
    const { auth: { users }, options: { aclFile }, logger } = this.#node;
    this.#noteFile(this.#filed);
    try {
      aclFile?.write(encodeLatin1(users!.lines.map((line) => `${line}\n`).join("")));
    } catch (error) {
      logger.error("the ACL file can't be written: {reason}", { category: "clients", reason: messageOf(error) });
    }
  }

  #store(): void {
    const { options: { aclFile }, logger } = this.#node;
    this.#parts.store();
    try {
      // The file may be copied to another cluster, whose users it mustn't drop.
      aclFile?.writeChanges(encodeLatin1(this.#changes.writeChanges()));
      this.#cannotStore = false;
    } catch (error) {
      if (this.#cannotStore) return;
      this.#cannotStore = true;
      logger.warn(
        "changes of users can't be stored beside the ACL file: " +
          "unless the cluster map is stored, they are lost when all nodes stop. {reason}",
        { category: "clients", reason: messageOf(error) },
      );
    }
  }
}
