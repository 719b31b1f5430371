import { decode, encodeLatin1 } from "../lib/bytes.ts";
import type { ReplySink } from "../pipeline/reply.ts";

/** The users of a node. The protocol defines their permissions. */
export interface UserDirectory {
  /** True if clients can send requests without logging in. */
  readonly isOpen: boolean;
  /** A string that is equal at nodes whose default users accept the same passwords; empty if none is needed. */
  readonly defaultPasswords: string;
  /** True if this user accepts the password, and can give itself any permission. An empty `name` is the default user. */
  isAdministrator(name: string, password: string): boolean;
  /**
   * Sets the password of clients that name no user; undefined for none. Unless it is from a `command`, it also applies
   * after `load` of a file without that user.
   */
  setPassword(password: string | undefined, source?: "command"): void;
  /** Makes the default user's current passwords, if it has any, outlast such a `load`. */
  keepPasswords(): void;
  /**
   * Replaces all users by those of an ACL file. Returns the errors; if there are any, nothing changes. `mayLearn`: the
   * datastore may have commands that aren't known yet, so unknown ones are accepted.
   */
  load(file: Uint8Array, mayLearn?: boolean): readonly string[];
  /** The unknown names that the users' rules refer to. */
  readonly unknownNames: readonly string[];
  /** The lines of an ACL file, `user NAME RULES`, with a character for each byte (latin-1). */
  readonly lines: readonly string[];
  lineOf(name: string): string | undefined;
  /** Gives a user the rules of a line, or deletes it. Returns why that isn't possible, or undefined. */
  replace(name: string, line: string | undefined): string | undefined;
}

/** Where the users are stored. */
export interface AclFile {
  /** Returns the file's contents. Throws if the file can't be read. */
  read(): Uint8Array;
  /** Like `read`, but returns undefined if the file hasn't changed since the last `read` or `write`. */
  readIfChanged?(): Uint8Array | undefined;
  write(content: Uint8Array): void;
  /** Reads the separate file with clients' later changes (node/settings/user_changes.ts). Undefined if it doesn't exist. */
  readChanges(): Uint8Array | undefined;
  writeChanges(content: Uint8Array): void;
}

/** Propagates clients' changes of users to all nodes (node/settings/users.ts). */
export interface UserSharing {
  /** A client has changed, or deleted, these users. */
  changed(names: readonly string[]): void;
  /** The ACL file of this node was loaded, or written. */
  loaded(): void;
  saved(): void;
  /** Gives `sink` an empty reply for `target` when the nodes that are up know the latest change. */
  whenKnown(sink: ReplySink, target: number): void;
  /** Applies changes from a peer. Returns the names of the users that changed. */
  receive(text: string): readonly string[];
  /** Writes this node's ACL file, because a peer has received ACL SAVE. */
  save(): void;
}

/** Formats names of users, which have a character for each byte, for the log. */
export function labelOf(names: readonly string[]): string {
  return names.map((name) => decode(encodeLatin1(name))).join(", ");
}

/** The error for a client that protected mode refuses (node/auth.ts). */
export const PROTECTED_MODE: string =
  "protected mode: clients on other machines need a password, and the default user has none. " +
  "Set one (--password), or start the node with --insecure";
