/** Memcached's binary protocol: the responses of memcached, and clients that use it. */
import { assert, assertEquals } from "@std/assert";
import { Client } from "memjs";
import { KeyvMemcache } from "@keyv/memcache";
import type { Conf } from "../../conf/options/schema.ts";
import { BinaryClient, type BinaryRequest } from "../support/binary_memcached.ts";
import { MemcachedClient } from "../support/memcached_client.ts";
import { startMemcached, testWith } from "../support/real_servers.ts";
import { startEmbeddedNode, startEngineNode } from "../support/test_node.ts";

const FACTS = "0000000700000000";
const DELTA = "0000000000000005000000000000000a00000000";
const NO_INITIAL = DELTA.slice(0, 32) + "ffffffff";

/** Each line runs at once. `k`, `n` and the others are missing at first. */
const requests: readonly (readonly BinaryRequest[])[] = [
  [{ opcode: 0x00, key: "k" }, { opcode: 0x09, key: "k" }, { opcode: 0x0c, key: "k" }, { opcode: 0x0d, key: "k" }],
  [{ opcode: 0x01, key: "k", value: "one", extras: FACTS }, { opcode: 0x11, key: "l", value: "two", extras: FACTS }],
  [{ opcode: 0x00, key: "k" }, { opcode: 0x09, key: "l" }, { opcode: 0x0c, key: "k" }, { opcode: 0x0d, key: "l" }],
  [{ opcode: 0x02, key: "k", value: "x", extras: FACTS }, { opcode: 0x12, key: "k", value: "x", extras: FACTS }],
  [{ opcode: 0x02, key: "a", value: "x", extras: FACTS }, { opcode: 0x12, key: "b", value: "x", extras: FACTS }],
  [{ opcode: 0x03, key: "none", value: "x", extras: FACTS }, { opcode: 0x03, key: "k", value: "one", extras: FACTS }],
  [{ opcode: 0x0e, key: "k", value: "!" }, { opcode: 0x0f, key: "k", value: "?" }, { opcode: 0x00, key: "k" }],
  [{ opcode: 0x0e, key: "none", value: "!" }, { opcode: 0x19, key: "none", value: "!" }],
  [{ opcode: 0x05, key: "n", extras: NO_INITIAL }, { opcode: 0x05, key: "n", extras: DELTA }],
  [{ opcode: 0x05, key: "n", extras: DELTA }, { opcode: 0x06, key: "n", extras: DELTA }, { opcode: 0x00, key: "n" }],
  [{ opcode: 0x15, key: "n", extras: DELTA }, { opcode: 0x05, key: "k", extras: DELTA }],
  [{ opcode: 0x04, key: "l" }, { opcode: 0x04, key: "l" }, { opcode: 0x14, key: "a" }, { opcode: 0x14, key: "a" }],
  [{ opcode: 0x01, key: "k", value: "x", extras: FACTS, cas: 1n }, { opcode: 0x04, key: "k", cas: 1n }],
  [{ opcode: 0x01, key: "none", value: "x", extras: FACTS, cas: 1n }],
  [{ opcode: 0x1c, key: "k", extras: "00000064" }, { opcode: 0x1c, key: "none", extras: "00000064" }],
  [{ opcode: 0x1d, key: "k", extras: "00000064" }, { opcode: 0x1e, key: "none", extras: "00000064" }],
  [{ opcode: 0x01, key: "a b\r\n\x00\xff", value: "odd", extras: FACTS }, { opcode: 0x0c, key: "a b\r\n\x00\xff" }],
  [{ opcode: 0x01, key: "empty", value: "", extras: FACTS }, { opcode: 0x00, key: "empty" }],
  [{ opcode: 0x01, key: "late", value: "x", extras: "00000007fffffff0" }, { opcode: 0x00, key: "late" }],
  [{ opcode: 0x08 }, { opcode: 0x00, key: "k" }, { opcode: 0x18 }, { opcode: 0x7f }, { opcode: 0x0a }],
];

async function responsesOf(port: number): Promise<string[]> {
  using client = await BinaryClient.connect(port);
  const lines: string[] = [];
  for (const [i, line] of requests.entries()) {
    for (const { opcode, status, opaque, extras, key, value, cas } of await client.call(...line)) {
      lines.push(JSON.stringify([i, opaque, opcode, status, extras, key, value, cas !== 0n]));
    }
  }
  return lines;
}

const modes: Readonly<Record<string, (test: (port: number) => Promise<void>, conf?: Partial<Conf>) => Promise<void>>> =
  {
    async "in front of memcached"(test, conf) {
      await using engine = await startMemcached();
      await using node = await startEngineNode(engine, { dataStore: "memcached", ...conf });
      await test(node.port);
    },
    async "with the embedded engine"(test, conf) {
      await using node = await startEmbeddedNode({ dataStore: "memcached", ...conf });
      await test(node.port);
    },
  };

const folder = new URL("../frameworks/", import.meta.url).pathname;
const apps = {
  "/usr/bin/ruby": {
    needs: "ruby-dalli",
    args: ["-W0", `${folder}memcached_app.rb`],
    output: '[{"a"=>[1, 2], "b"=>3}, "7", {"m1"=>"x", "m2"=>"y"}, true, nil]\n10\ntrue\n"7"\ntrue\n',
  },
  "/usr/bin/php": {
    needs: "php-memcached",
    args: [`${folder}memcached_app.php`],
    output: '[true,false,true,false,{"a":2},true,{"m1":"x","m2":"y"},10,15,true,false,true]',
  },
};

for (const [mode, run] of Object.entries(modes)) {
  testWith(["memcached"], `a node ${mode} replies to binary requests like memcached`, () =>
    run(async (port) => {
      await using server = await startMemcached();
      assertEquals(await responsesOf(port), await responsesOf(server.port));
    }));

  testWith(
    ["memcached"],
    `a binary client of a node ${mode} changes a value only if it is the one that it has read`,
    () =>
      run(async (port) => {
        using client = await BinaryClient.connect(port);
        const [written] = await client.call({ opcode: 0x01, key: "k", value: "1", extras: FACTS });
        const [read] = await client.call({ opcode: 0x00, key: "k" });
        assertEquals(written!.cas, read!.cas);
        const write = { opcode: 0x01, key: "k", value: "2", extras: FACTS, cas: read!.cas };
        assertEquals((await client.call(write, write)).map(({ status }) => status), [0, 2]);
      }),
  );

  testWith(["memcached"], `clients of a node ${mode} must give the password`, () =>
    run(async (port) => {
      using binary = await BinaryClient.connect(port);
      const logIn = (value: string) => ({ opcode: 0x21, key: "PLAIN", value });
      const get = { opcode: 0x00, key: "k" };
      const replies = await binary.call({ opcode: 0x20 }, get, logIn("\0me\0wrong"), logIn("\0me\0secret"), get);
      assertEquals(replies.map(({ status }) => status), [0, 0x20, 0x20, 0, 1]);
      assertEquals(replies[0]!.value, "PLAIN");
      using text = await MemcachedClient.connect(port);
      const lines = await text.call("get k\r\nset x 0 0 5\r\nme no\r\nset x 0 0 9\r\nme secret\r\nget k\r\n");
      assertEquals(lines, [
        "CLIENT_ERROR unauthenticated\r\n",
        "CLIENT_ERROR authentication failure\r\n",
        "STORED\r\n",
        "END\r\n",
      ]);
    }, { requirepass: "secret" }));

  for (const [program, { needs, args, output }] of Object.entries(apps)) {
    testWith(["memcached", needs], `${needs} works with a node ${mode}`, () =>
      run(async (port) => {
        const app = await new Deno.Command(program, { args: [...args, String(port)], stderr: "inherit" }).output();
        assertEquals(new TextDecoder().decode(app.stdout), output);
      }, { requirepass: "secret" }));
  }

  testWith(["memcached"], `memjs works with a node ${mode}`, () =>
    run(async (port) => {
      const client = Client.create(`127.0.0.1:${port}`, { username: "me", password: "secret" });
      assertEquals(await client.set("k", "value", { expires: 100 }), true);
      assertEquals(String((await client.get("k")).value), "value");
      assertEquals((await client.increment("n", 2, { initial: 5 })).value, 5);
      assertEquals((await client.increment("n", 2, {})).value, 7);
      const large = "x".repeat(300_000);
      await client.set("large", large, {});
      assertEquals(String((await client.get("large")).value), large);
      assertEquals([await client.delete("k"), await client.delete("k")], [true, false]);
      assertEquals((await client.get("k")).value, null);
      client.close();
    }, { requirepass: "secret" }), { sanitizeOps: false, sanitizeResources: false });

  // Without a password: it would send text commands after binary SASL, which Memcached refuses too.
  testWith(["memcached"], `@keyv/memcache works with a node ${mode}`, () =>
    run(async (port) => {
      const store = new KeyvMemcache(`127.0.0.1:${port}`);
      assert(await store.set("k", "value", Date.now() + 100_000));
      assertEquals(await store.getMany(["k", "none"]), ["value", undefined]);
      assert(await store.delete("k"));
      assertEquals(await store.get("k"), undefined);
      await store.disconnect();
    }), { sanitizeOps: false, sanitizeResources: false });
}
