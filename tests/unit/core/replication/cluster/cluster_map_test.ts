import { assertEquals, assertStringIncludes } from "@std/assert";
import { decode, encode } from "../../../../../core/lib/bytes.ts";
import {
  emptyMap,
  findMismatch,
  isOutvoted,
  readMap,
  seedsOf,
  withMembers,
  writeMap,
} from "../../../../../core/replication/cluster/cluster_map.ts";

const nodeOf = (host: string, rack: string, tokens = [0]) => ({
  name: host,
  host,
  port: 1,
  datacenter: "dc",
  rack,
  tokens,
});
const [a, b, c] = [nodeOf("a", "r1"), nodeOf("b", "r2"), nodeOf("c", "r3")];
const own = { datacenter: "dc", rack: "r1", tokens: [0], address: "a:1", hashing: "murmur" };
const map = withMembers(emptyMap({ ...own, id: "0123456789abcdef" }), [a, b, c]);

Deno.test("readMap() reads the map of 0.4.0, skips fields of later versions, and refuses another format", () => {
  const text = '{"format":1,"cluster":"00000000000000ff","node":{"datacenter":"dc","rack":"r1","tokens":[0],' +
    '"id":"0123456789abcdef","address":"a:1","hashing":"murmur"},"members":[{"datacenter":"dc","rack":"r1",' +
    '"tokens":[0],"name":"a","host":"a","port":1}],' +
    '"settings":[{"name":"hz","value":"5","at":7,"overrides":["e3b0c442"]}],"users":"deleted 7 eve\\n"}';
  assertEquals(writeMap(readMap(encode(text))!), encode(text));
  assertEquals(readMap(encode(text.replace('"cluster"', '"ranges":[],"cluster"'))), readMap(encode(text)));
  for (const wrong of [text.replace(":1,", ":5,"), text.slice(0, -1), "[]"]) {
    assertEquals(readMap(encode(wrong)), undefined);
  }
});

Deno.test("readMap() and writeMap() keep the stored field names of an agreement", () => {
  const config = { number: 1, attempt: 0, origin: 7, phase: 0, ring: [] };
  const agreement = { mode: config, vote: { promised: 5, isSure: true }, hasStrays: true, hasOneKeyspace: true };
  const read = readMap(encode(JSON.stringify({ ...map, agreement })))!;
  assertEquals([read.agreement!.vote.isDurable, read.agreement!.hasOrphanedKeys], [true, true]);
  assertEquals(JSON.parse(decode(writeMap(read))).agreement, agreement);
});

Deno.test("findMismatch() allows another address and further tokens, but no other place", () => {
  assertEquals(findMismatch(map, { ...own, address: "z:1", tokens: [0, 5] }), undefined);
  for (const change of [{ rack: "r9" }, { datacenter: "other" }, { tokens: [5] }]) {
    assertStringIncludes(findMismatch(map, { ...own, ...change })!, "belongs to the node dc/r1 with the token 0");
  }
});

Deno.test("seedsOf() prefers the members to the list, and only contacts other nodes until they answer", () => {
  const [d, e] = [nodeOf("d", "r2"), nodeOf("e", "r5")];
  const current = withMembers(map, [a, d]);
  const seedsAfter = (...answered: string[]) =>
    seedsOf(current, [a, c, d], [b, c, e], new Set(answered)).map(({ host, tokens }) => `${host} ${tokens.length}`);
  assertEquals(seedsAfter(), ["d 1", "b 0", "c 0", "e 0"]);
  assertEquals(seedsAfter("b:1", "e:1"), ["d 1", "b 0", "c 0", "e 1"]);
  assertEquals(seedsOf(withMembers(map, []), [], [b, e], new Set()), [b, e]);
});

Deno.test("isOutvoted() counts only stored members, and a tie goes against the node that starts", () => {
  assertEquals([isOutvoted(map, [b], true), isOutvoted(map, [b, c], false)], [false, true]);
  assertEquals(isOutvoted(map, [nodeOf("x", "r7"), nodeOf("y", "r8")], true), false);
  const pair = withMembers(map, [a, b]);
  assertEquals([isOutvoted(pair, [b], true), isOutvoted(pair, [b], false)], [true, false]);
});
