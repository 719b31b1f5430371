import { assertEquals } from "@std/assert";
import { ResyncReports } from "../../../../../../core/replication/running/reports/resync_reports.ts";
import { RecordingLogger } from "../../../../../support/recording_logger.ts";

Deno.test("ResyncReports says that a replica has all keys only if the copy wasn't interrupted", () => {
  for (const follows of [true, false]) {
    const logger = new RecordingLogger();
    const reports = new ResyncReports(logger, () => ({ name: "a:1", rack: "r" }));
    const copying = {
      replicaSet: 1,
      isDegraded: false,
      followers: [{ replica: 0, entries: 0, ms: 0, copied: 5, left: 5 }],
    };
    for (const now of [0, 3000]) reports.update([copying], () => [7], () => true, now);
    reports.update([], () => [7], () => follows, 4000);
    assertEquals(
      logger.lines.map((line) => line.includes("finished after")),
      follows ? [false, true] : [false],
    );
  }
});
