import { assert, assertEquals } from "@std/assert";
import { type AutomaticGroups, automaticGroupsCodec } from "../../../../core/contracts/automatic_groups.ts";
import { type KeyGroups, settled, withAutomatic } from "../../../../core/contracts/key_groups.ts";
import { BinaryReader } from "../../../../core/lib/binary_codec.ts";
import { ByteWriter, encode } from "../../../../core/lib/bytes.ts";
import { hashByName } from "../../../../core/ring/hash/mod.ts";
import { KeySelection } from "../../../../core/ring/key_selection.ts";
import { Partitioner } from "../../../../core/ring/partitioner.ts";
import { hasCopy } from "../../../../core/ring/replica_set.ts";
import { buildTopology, pairReplicaSets } from "../../../../core/ring/topology.ts";
import { SeededRandom } from "../../../../core/system/random.ts";

const tokenOf = (partitioner: Partitioner, key: string) => partitioner.tokenOf(encode(key), 0, key.length, 0);

Deno.test("an automatic group yields to rules and to longer matches, and never splits a hash tag", () => {
  const partitioner = new Partitioner(hashByName.murmur, "{}");
  partitioner.useGroups({
    together: [{ name: "a:own", token: 1 }],
    automatic: [
      { names: [], prefixes: ["a:"], place: 2 },
      { names: ["a:b"], prefixes: ["a:long"], place: 3 },
      { names: [], prefixes: ["id:"], place: ":" },
    ],
  });
  const keys = ["a:own1", "a:", "a:b", "a:bc", "a:lo", "a:long1", "x{a:b}y"];
  assertEquals(keys.map((key) => tokenOf(partitioner, key)), [1, 2, 3, 2, 2, 3, 3]);
  for (const key of ["a:{ann}", "id:ann", "id:ann:x:y"]) {
    assertEquals(tokenOf(partitioner, key), tokenOf(partitioner, "ann"));
  }
});

Deno.test("a database's group wins over other automatic groups, and yields to rules", () => {
  const partitioner = new Partitioner(hashByName.murmur, "{}");
  partitioner.useGroups({
    together: [{ name: "own", token: 1 }],
    automatic: [{ names: [], prefixes: ["a:"], place: 2 }, { names: [], prefixes: [], place: 3, database: 1 }],
  });
  assertEquals(["own1", "a:1", "{x}"].map((key) => partitioner.tokenOf(encode(key), 0, key.length, 1)), [1, 3, 3]);
  assertEquals([tokenOf(partitioner, "a:1"), partitioner.hasDatabaseRule], [2, true]);
  const { excluded, prefixes } = partitioner.neighborsOf([encode("x")], 1);
  assertEquals([excluded, prefixes], [[encode("own")], [encode("")]]);
  assertEquals(partitioner.neighborsOf([encode("x")], 0).prefixes, []);
});

Deno.test("automaticGroupsCodec keeps its stored form", () => {
  const groups = [{ names: ["n"], prefixes: ["p"], place: 7 }, { names: [], prefixes: ["q"], place: ":" }];
  const stored = Uint8Array.of(2, 1, 1, 110, 1, 1, 112, 1, 7, 0, 0, 1, 1, 113, 0, 1, 58);
  const out = new ByteWriter();
  automaticGroupsCodec.write(groups, out);
  assertEquals([out.take(), automaticGroupsCodec.read(new BinaryReader(stored))], [stored, groups]);
});

Deno.test("during a regrouping, a key's voters are its old owners, and its learners the new ones", () => {
  const random = new SeededRandom(1);
  const token = () => random.below(2 ** 32);
  const prefixes = ["a", "ab", "b"];
  const randomGroups = (): AutomaticGroups => [
    ...random.below(5) === 0 ? [{ names: [], prefixes: [], place: token(), database: 0 }] : [],
    ...prefixes.filter(() => random.below(2) === 0).map((prefix) => ({
      names: [],
      prefixes: [prefix],
      place: [7, token(), ":"][random.below(3)]!,
    })),
  ];
  for (let round = 0; round < 100; round++) {
    const nodes = [..."112223"].map((rack, port) => ({
      name: "",
      host: "h",
      port,
      rack,
      datacenter: "dc",
      tokens: [token(), token()],
    }));
    const ringWith = (groups: KeyGroups | undefined) => {
      const topology = buildTopology(1, nodes[0]!, nodes, { next: groups?.nextAutomatic && nodes }, groups);
      const partitioner = new Partitioner(hashByName.murmur);
      partitioner.useGroups(groups, topology.replicaSets);
      return { topology, partitioner, setOf: (key: string) => topology.replicaSetOf(tokenOf(partitioner, key)) };
    };
    const groups = { together: [], ...withAutomatic(undefined, randomGroups()), nextAutomatic: randomGroups() };
    const [before, moving, after] = [
      ringWith(settled(groups, false)),
      ringWith(groups),
      ringWith(settled(groups, true)),
    ];
    const held = KeySelection.decode(
      KeySelection.of(moving.partitioner, moving.topology.replicaSets, hasCopy).encode(),
    );
    const keys = Array.from({ length: 40 }, (_, i) => `${prefixes[i % 4] ?? "c"}${token()}:x`);
    for (const key of keys) {
      const { nearest, learners = [] } = moving.setOf(key);
      assertEquals(nearest, before.setOf(key).nearest);
      assertEquals(learners.toSorted(), after.setOf(key).nearest.filter((node) => !nearest.includes(node)).sort());
      assertEquals(held.has(encode(key), 0, key.length, 0), hasCopy(moving.setOf(key)));
    }
    for (const [a, b] of [[before, moving], [moving, after], [moving, before]] as const) {
      const pairs = pairReplicaSets(a.topology, b.topology);
      assert(keys.every((key) => pairs.some(([was, is]) => was === a.setOf(key) && is === b.setOf(key))));
      // A surplus pair would make a voter discard its keys.
      assert(
        pairs.every(([was, is]) =>
          is.nearest.every((node) => was.nearest.includes(node) || was.learners?.includes(node))
        ),
      );
    }
  }
});
