/** Which replies a read may overtake while no fsync ends. A failover could run its client's earlier requests again. */
import { assertEquals } from "@std/assert";
import { Precedence } from "../../../core/pipeline/request.ts";
import { ScriptedCluster } from "./scripted_cluster.ts";
import { get, incr, Quorum } from "./scripts/commands.ts";

for (const node of "ABN") {
  Deno.test(`a read at ${node} overtakes no request that its client may have sent before`, () => {
    const cluster = new ScriptedCluster(1, { syncsInBackground: true, hasFixedDelays: true });
    const answered: string[] = [];
    const readOther = (name: string, precedence: Precedence) =>
      cluster.submit(node, Quorum, { name: "get", key: "other" }, () => answered.push(name), precedence);
    cluster.stallDisks("ABC");
    cluster.submit(node, Quorum, incr, () => answered.push("write"));
    readOther("after a write", Precedence.AfterOthers);
    readOther("after a quick read", Precedence.AfterReads);
    cluster.submit(node, Quorum, get, () => answered.push("slow read"));
    readOther("after a slow read", Precedence.AfterReads);
    readOther("alone", Precedence.First);
    cluster.wait(20);
    assertEquals(answered.splice(0), ["after a quick read", "alone"]);
    cluster.stallDisks("ABC", false);
    cluster.wait(20);
    assertEquals(answered.filter((name) => name.includes("slow")), ["slow read", "after a slow read"]);
    assertEquals(answered.filter((name) => name.includes("write")), ["write", "after a write"]);
  });
}
