import { assertEquals } from "@std/assert";
import fc from "../../support/properties.ts";
import { SortedAddresses } from "../../../gossip/sorted_addresses.ts";

function sorted(...addresses: string[]): SortedAddresses {
  const made = new SortedAddresses();
  for (const address of addresses) made.add(address);
  return made;
}

Deno.test("SortedAddresses.startingAfter() returns each address once, starting after any string", () => {
  const addresses = sorted("d", "b", "a", "b");
  assertEquals(addresses.size, 3);
  assertEquals([...addresses.startingAfter("a")], ["b", "d", "a"]);
  assertEquals([...addresses.startingAfter("c")], ["d", "a", "b"]);
  assertEquals([...addresses.startingAfter("d")], ["a", "b", "d"]);
  addresses.delete("b");
  addresses.delete("c");
  assertEquals([...addresses.startingAfter("")], ["a", "d"]);
  assertEquals([...sorted().startingAfter("a")], []);
});

Deno.test("SortedAddresses.inRange() excludes the start, includes the end and wraps", () => {
  const addresses = sorted("a", "b", "c", "d");
  assertEquals(addresses.inRange({ after: "a", upTo: "c" }), ["b", "c"]);
  assertEquals(addresses.inRange({ after: "c", upTo: "a" }), ["d", "a"]);
  assertEquals(addresses.inRange({ after: "bb", upTo: "bbb" }), []);
  assertEquals(addresses.inRange({ after: "b", upTo: "b" }), ["c", "d", "a", "b"]);
});

Deno.test("SortedAddresses.inRange() splits all addresses without gap or overlap, for any bounds", async () => {
  const address = fc.string({ minLength: 1, maxLength: 2 });
  await fc.assert(fc.property(fc.uniqueArray(address), fc.uniqueArray(address, { minLength: 1 }), (nodes, bounds) => {
    const addresses = sorted(...nodes);
    const sortedBounds = [...sorted(...bounds).startingAfter("")];
    const all = sortedBounds.flatMap((upTo, i) => addresses.inRange({ after: sortedBounds.at(i - 1)!, upTo }));
    assertEquals(all.sort(), [...nodes].sort());
  }));
});
