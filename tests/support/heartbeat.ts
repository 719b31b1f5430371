import { Attention, type Heartbeat } from "../../core/replication/messages/messages.ts";

/** The heartbeat of a healthy node, whose times are all 0. */
export const HEARTBEAT: Heartbeat = {
  type: "heartbeat",
  isDatastoreDown: false,
  clock: { wall: 0, receiverAheadMs: 0 },
  pace: { restMs: 0, attention: Attention.None },
  echo: { sentAt: 0, receiverTime: undefined, silentMs: 0 },
};
