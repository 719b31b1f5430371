import { assertEquals, assertStrictEquals } from "@std/assert";
import fc from "../../../support/properties.ts";
import { hashByName } from "../../../../core/ring/hash/mod.ts";
import { Partitioner } from "../../../../core/ring/partitioner.ts";
import { buildTopology, type NodeDescription, type Topology } from "../../../../core/ring/topology.ts";

function node(datacenter: string, rack: string, ...tokens: number[]): NodeDescription {
  const name = `${datacenter}/${rack}/${tokens}`;
  return { name, host: name, port: 8101, datacenter, rack, tokens };
}
function topologyOf(...nodes: NodeDescription[]): Topology {
  return buildTopology(1, nodes[0]!, nodes.slice(1));
}
const names = (topology: Topology, nodes: readonly number[]) => nodes.map((index) => topology.nodes[index]!.name);

Deno.test("Topology.replicaSetOf() has the owner in every rack, this node's first, then the next by name", () => {
  const topology = topologyOf(
    node("d1", "r2", 100),
    node("d1", "r1", 50),
    node("d1", "r1", 200),
    node("d1", "r3", 7),
    node("d2", "x", 0),
  );
  assertEquals(names(topology, topology.replicaSetOf(60).local), ["d1/r2/100", "d1/r3/7", "d1/r1/200"]);
  assertEquals(names(topology, topology.replicaSetOf(300).local), ["d1/r2/100", "d1/r3/7", "d1/r1/50"]);
  assertEquals(topology.replicaSetOf(60).remote.map((owners) => names(topology, owners)), [["d2/x/0"]]);
  assertEquals(topology.replicaSetOf(60).nearest.length, 4);
});

Deno.test("Topology.replicaSetOf() prefers the rack of another datacenter with this rack's index", () => {
  for (const [own, preferred] of [["r1", "a"], ["r2", "b"], ["r3", "a"]] as const) {
    const racks = ["r1", "r2", "r3"].filter((rack) => rack !== own);
    const topology = topologyOf(
      node("d1", own, 0),
      ...racks.map((rack) => node("d1", rack, 0)),
      node("d2", "b", 0),
      node("d2", "a", 0),
    );
    assertEquals(names(topology, topology.replicaSetOf(1).remote[0]!)[0], `d2/${preferred}/0`);
  }
});

Deno.test("Topology.replicaSetOf() leaves out racks and datacenters without tokens", () => {
  const topology = topologyOf(node("d1", "r1"), node("d1", "r2", 5), node("d2", "x"));
  const { local, remote } = topology.replicaSetOf(1);
  assertEquals([names(topology, local), remote], [["d1/r2/5"], []]);
  assertEquals(topologyOf(node("d1", "r1")).replicaSetOf(1).nearest, []);
});

Deno.test("Topology.replicaSetOf() agrees with the ring of every rack, and returns one object for the same owners", async () => {
  const token = fc.integer({ min: 0, max: 4294967295 });
  const rack = fc.uniqueArray(token, { minLength: 1, maxLength: 8 });
  await fc.assert(
    fc.property(fc.array(rack, { minLength: 1, maxLength: 4 }), rack, token, token, (local, remote, a, b) => {
      const nodes = [
        ...local.flatMap((tokens, i) => tokens.map((value) => node("d1", `r${i}`, value))),
        ...remote.map((value) => node("d2", "x", value)),
      ];
      const topology = topologyOf(...nodes);
      const ownersOf = (at: number) =>
        [...topology.localRacks, ...topology.remoteRacks.flat()].map(({ ring }) => ring.owner(at));
      for (const at of [a, b]) assertEquals([...topology.replicaSetOf(at).nearest], ownersOf(at));
      const together = ownersOf(a).join() === ownersOf(b).join();
      assertStrictEquals(topology.replicaSetOf(a) === topology.replicaSetOf(b), together);
    }),
  );
});

Deno.test("Partitioner.tokenOf() hashes the hash tag, or the whole key if there is none or it is empty", () => {
  const [tagged, untagged] = [new Partitioner(hashByName.murmur, "{}"), new Partitioner(hashByName.murmur)];
  const token = (key: string, partitioner = tagged) =>
    partitioner.tokenOf(new TextEncoder().encode(key), 0, key.length, 0);
  assertEquals(token("a{tag}b"), token("tag"));
  assertEquals(token("{tag}{other}"), token("tag"));
  for (const key of ["a{}b", "a{b", "a}b{", "{}", "}{", ""]) assertEquals(token(key), token(key, untagged), key);
});

Deno.test("Partitioner.tokenOf() hashes only the prefix of keys that begin with one of the prefixes", () => {
  const plain = new Partitioner(hashByName.murmur);
  const partitioner = new Partitioner(hashByName.murmur, "{}", ["rq:", "ré"]);
  const token = (key: string, by = partitioner) => {
    const bytes = new TextEncoder().encode(`x${key}x`);
    return by.tokenOf(bytes, 1, bytes.length - 1, 0);
  };
  for (const key of ["rq:job:1", "rq:", "rq:{tag}"]) assertEquals(token(key), token("rq:", plain), key);
  assertEquals(token("rést"), token("ré", plain));
  for (const key of ["rq", "arq:", "", "RQ:1"]) assertEquals(token(key), token(key, plain), key);
  assertEquals(token("a{tag}"), token("tag", plain));
});

Deno.test("Partitioner.tagOf() returns the part that is hashed", async () => {
  const partitioner = new Partitioner(hashByName.murmur, "{}", ["ab", "b{a}"]);
  const keys = fc.array(fc.constantFrom(..."{}ab"), { maxLength: 12 }).map((letters) =>
    new TextEncoder().encode(letters.join(""))
  );
  await fc.assert(fc.property(keys, (key) => {
    const hashed = partitioner.tagOf(key, 0) ?? key;
    assertEquals(hashByName.murmur(hashed, 0, hashed.length), partitioner.tokenOf(key, 0, key.length, 0));
  }));
  const tagOf = (key: string, by = partitioner) => {
    const tag = by.tagOf(new TextEncoder().encode(key), 0);
    return tag && new TextDecoder().decode(tag);
  };
  assertEquals([tagOf("x{user}y"), tagOf("abc"), tagOf("a{}")], ["user", "ab", undefined]);
  assertEquals(tagOf("x{user}y", new Partitioner(hashByName.murmur)), undefined);
});
