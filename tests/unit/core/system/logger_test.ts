import { assertEquals } from "@std/assert";
import { formatMessage, withFields } from "../../../../core/system/logger.ts";
import { RecordingLogger } from "../../../support/recording_logger.ts";

Deno.test("formatMessage() fills placeholders once, and leaves those without a field", () => {
  assertEquals(
    formatMessage("{peer} says {what} {} {0}", { peer: "{what}", what: "$& {peer}" }),
    "{what} says $& {peer} {} {0}",
  );
  assertEquals(formatMessage("{toString} {gone}", { gone: undefined }), "{toString} {gone}");
  assertEquals(formatMessage("{no}"), "{no}");
  assertEquals(formatMessage("{long}", { long: "x".repeat(5000) }).length, 1003);
});

Deno.test("withFields() adds fields to every line; those of the line win", () => {
  const logger = new RecordingLogger();
  const of = withFields(logger, { category: "peers", rack: "r1" });
  of.error("e");
  of.warn("w {rack}", { rack: "r2" });
  of.notice("n {rack}");
  of.info("i");
  of.debug("d");
  assertEquals(logger.lines, ["error: e", "warn: w r2", "notice: n r1", "info: i", "debug: d"]);
  assertEquals(logger.fields[1], { category: "peers", rack: "r2" });
});
