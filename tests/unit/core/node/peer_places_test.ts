import { assertEquals } from "@std/assert";
import { withPeerPlaces } from "../../../../core/node/peer_places.ts";
import { formatMessage, silentLogger } from "../../../../core/system/logger.ts";

Deno.test("withPeerPlaces() names the datacenter and rack of a known node once", () => {
  const lines: string[] = [];
  const node = { name: "a", host: "a", port: 1, rack: "r1", datacenter: "dc2", tokens: [0] };
  const logger = withPeerPlaces(
    { ...silentLogger, warn: (message, fields) => void lines.push(formatMessage(message, fields)) },
    (address) => address === "a:1" ? node : undefined,
  );
  for (const message of ["{peer} x", "{peer} ({datacenter}/{rack}) x"]) {
    logger.warn(message, { peer: "a:1", rack: "r1", datacenter: "dc2" });
  }
  logger.warn("{peer} x", { peer: "b:1" });
  assertEquals(lines, [...Array(2).fill("a:1 (dc2/r1) x"), "b:1 x"]);
});
