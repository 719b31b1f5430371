import type { ClientView } from "../../core/contracts/client_view.ts";
import type { Session } from "../../core/pipeline/session.ts";

/** An open client connection without a socket, as a protocol sees it. */
export function clientView(session: Session, settings: Partial<ClientView> = {}): ClientView {
  return {
    id: 1,
    remote: "10.0.0.1:5001",
    local: "10.0.0.9:8102",
    session,
    connectedAt: 0,
    lastRequestAt: 0,
    lastCommand: "ping",
    pendingRequests: 0,
    outputBytes: 0,
    queuedBytes: 0,
    replies: { isBlocked: false, unblock() {} },
    unwatch() {},
    push() {},
    close() {},
    ...settings,
  };
}
