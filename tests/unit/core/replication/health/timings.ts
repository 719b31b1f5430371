import type { LogTimings } from "../../../../../core/replication/cluster/log_types.ts";

export const TIMINGS: LogTimings = {
  primaryTimeout: 1000,
  heartbeatInterval: 100,
  electionTimeout: 500,
  requestTimeout: 5000,
  readWait: 50,
  outageWait: 3000,
};
