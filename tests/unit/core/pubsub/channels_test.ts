import { assertEquals } from "@std/assert";
import fc from "../../../support/properties.ts";
import { encode } from "../../../../core/lib/bytes.ts";
import { Channel, ChannelTable, hashName } from "../../../../core/pubsub/channels.ts";
import { ChannelKind } from "../../../../core/pipeline/request.ts";

const hashOf = (name: string) => hashName(encode(name), 0, encode(name).length);
const createTable = () => new ChannelTable((name, hash) => new Channel(ChannelKind.Channel, name, hash));

/** Their hashes are equal. */
const equal = ["dc2e", "12ci8", "2mmij"];

Deno.test("ChannelTable finds what was added and not removed, also among names with equal hashes", async () => {
  const names = [...equal, "", "a", "b", "\u{1f600}", "x".repeat(1000)];
  await fc.assert(fc.property(fc.array(fc.nat(names.length - 1), { maxLength: 60 }), (choices) => {
    const table = createTable();
    const expected = new Set<string>();
    const find = (name: string) => {
      const bytes = encode(`<${name}>`);
      return table.find(bytes, 1, bytes.length - 1);
    };
    for (const choice of choices) {
      const name = names[choice]!;
      if (expected.delete(name)) table.remove(find(name)!);
      else {
        expected.add(name);
        table.add(encode(name));
      }
      for (const other of names) {
        const found = find(other);
        assertEquals(found && new TextDecoder().decode(found.name), expected.has(other) ? other : undefined);
      }
      assertEquals(table.all.size, expected.size);
    }
  }));
});

Deno.test("hashName() has constant results, because nodes compare them", () => {
  assertEquals([hashOf(""), hashOf("a"), hashOf("news.sports")], [18718716, 604889396, 569359021]);
  assertEquals(equal.map(hashOf), [984750622, 984750622, 984750622]);
});
