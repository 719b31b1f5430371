import { assertEquals } from "@std/assert";
import { Claim, Claims } from "../../../../../../core/replication/replica/datacenters/claims.ts";
import { idsOf, TestReplica, vectorOf } from "./test_replica.ts";

interface Case {
  readonly logged: readonly string[];
  /** What the other datacenter has. */
  readonly has?: string;
  /** The entry with which the datastore says that the key was written. */
  readonly written?: string;
  readonly dropped?: number;
  readonly claim: Claim;
}

const cases: Record<string, Case> = {
  "a change that the other side lacks": { logged: ["A1 SET k"], claim: Claim.Logged },
  "a change that the other side has": { logged: ["A1 SET k"], has: "A1:1", claim: Claim.None },
  "a change by another datacenter": { logged: ["B1 SET k", "A1 SET other"], claim: Claim.None },
  "an expiration": { logged: ["A1 EXPIRED k", "A1 GONE k"], claim: Claim.None },
  "a placeholder": { logged: ["A1 0 LOST k"], claim: Claim.Perhaps },
  "a placeholder that the other side has": { logged: ["A1 0 LOST k"], has: "A1:1", claim: Claim.None },
  "a placeholder after a write here": {
    logged: ["A1 SET k", "A1 0 LOST k"],
    has: "A1:1",
    written: "A1:1",
    claim: Claim.Likely,
  },
  "a dropped change that the other side lacks": {
    logged: ["A1 SET k"],
    written: "A1:1",
    dropped: 1,
    claim: Claim.Lost,
  },
  "a dropped change that the other side has": {
    logged: ["A1 SET k"],
    has: "A1:1",
    written: "A1:1",
    dropped: 1,
    claim: Claim.None,
  },
  "a dropped change and a logged one": {
    logged: ["A1 SET k", "A1 SET k"],
    written: "A1:1",
    dropped: 1,
    claim: Claim.Lost,
  },
};
for (const [name, { logged, has = "", written = "", dropped = 0, claim }] of Object.entries(cases)) {
  Deno.test(`Claims.to() ranks ${name}`, () => {
    const replica = new TestReplica();
    replica.log.isOwn = replica.isOwn;
    replica.add(...logged);
    replica.elect("A2");
    if (dropped > 0) replica.log.drop(dropped);
    replica.store.writtenBefore = idsOf(written).map((id) => ({ id, database: 0, key: "k" }));
    const claims = new Claims(replica.log, vectorOf(has));
    claims.update();
    assertEquals(claims.to("0:k"), claim);
  });
}

Deno.test("Claims.update() adds the keys of new entries", () => {
  const replica = new TestReplica();
  replica.log.isOwn = replica.isOwn;
  replica.add("A1 SET a");
  const claims = new Claims(replica.log, vectorOf(""));
  claims.update();
  replica.add("A1 SET 1:b");
  assertEquals([...claims.names], ["0:a"]);
  claims.update();
  assertEquals([...claims.names], ["0:a", "1:b"]);
});
