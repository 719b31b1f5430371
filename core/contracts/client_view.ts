import type { KeyName } from "../effects/effect.ts";
import type { Blockable } from "../pipeline/blocked_request.ts";
import type { Session } from "../pipeline/session.ts";
import type { Usage } from "../stats/client_usage.ts";

/** One open client connection. */
export interface ClientView {
  /** Unique for the life of the process, from 1. */
  readonly id: number;
  /** `host:port` of the client, and of the node's end. */
  readonly remote: string;
  readonly local: string;
  readonly session: Session;
  readonly isClosed?: boolean;
  /** When the client connected, and when it sent its last request, in monotonic ms. */
  readonly connectedAt: number;
  readonly lastRequestAt: number;
  /** The name of the client's last command. */
  readonly lastCommand: string;
  /** Requests without a reply, and reply bytes not sent yet. */
  readonly pendingRequests: number;
  readonly outputBytes: number;
  /** The client's resource usage since it connected. */
  readonly usage?: Readonly<Usage>;
  /** Memory for the commands that the client has queued for a transaction. */
  queuedBytes: number;
  readonly replies: Blockable;
  /** Undefined unless the client watches keys. */
  readonly watchedKeys?: { readonly keys: readonly KeyName[] | undefined } | undefined;
  /** Forgets the keys that the client watches for its next transaction. */
  unwatch(): void;
  /** Sends `message[0, length)`, borrowed for the call, after the replies to earlier requests. */
  push(message: Uint8Array, length: number): void;
  /** Closes the connection once its replies have been sent. */
  drain?(): void;
  close(): void;
}

/** The two addresses of a client's connection. */
export type Ends = Pick<ClientView, "remote" | "local">;
