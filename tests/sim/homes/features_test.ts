/** What clients use besides plain commands works through a remote home. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { createHash } from "node:crypto";
import { decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import type { Machine } from "../operator/machine.ts";
import { call, callAll, type Regions, testInRegions, textOf } from "./regions.ts";

const evalOf = (code: string, ...keys: string[]) => ["EVAL", code, String(keys.length), ...keys];
const shaOf = (code: string) => createHash("sha1").update(code).digest("hex");

/** A connection for raw bytes. `send` returns what arrives within `ms`. */
async function connectRaw(world: Regions, { host, clientPort: port }: Machine) {
  const connection = await world.network.connect({ kind: "tcp", host, port }, 1000);
  let received = "";
  const read = async (buffer = new Uint8Array(1 << 16)) => {
    for (let count; (count = await connection.read(buffer)) !== null;) received += decodeLatin1(buffer, 0, count);
  };
  read().catch(() => {}); // The test has closed the connection.
  return {
    async send(text: string, ms = 500): Promise<string> {
      if (text !== "") await connection.write(encodeLatin1(text));
      await world.sleep(ms);
      const all = received;
      received = "";
      return all;
    },
    [Symbol.dispose]: () => connection.close(),
  };
}

for (const [store, size] of [["file", 3], ["file", 4], ["redis", 3]] as const) {
  const nodes = { eu: size, us: size };
  testInRegions(`scripts and streams work at a remote home (${store}, ${size})`, { store, nodes }, async (world) => {
    const [eu, us] = [world.in("eu"), world.in("us")];
    await world.mustHome(eu[0]!, "prefix h:", "eu");
    const code = (name: string) => `return redis.call('INCR', KEYS[1] .. '${name}')`;
    await call(us[0]!, ["SCRIPT", "LOAD", code("a")]);
    await call(us[0]!, evalOf(code("b"), "h:"));
    await call(eu[0]!, evalOf(code("c"), "h:"));
    for (const [i, machine] of world.machines.entries()) {
      const replies = await callAll(machine, ...[..."abc"].map((name) => `EVALSHA ${shaOf(code(name))} 1 h:`));
      assertEquals(replies, [i + 1, i + 2, i + 2].map(String));
    }

    assertEquals(await call(us[0]!, "ACL SETUSER app on >secret ~h:ok* +@all"), "OK");
    assertEquals(await call(us[1]!, "AUTH app secret", evalOf(code("1"), "h:ok")), "1");
    assertMatch(await call(us[1]!, "AUTH app secret", evalOf("return redis.call('INCR', 'h:no')", "h:ok")), /key/);
    assertEquals(await call(us[1]!, "GET h:no"), "null");

    await call(us[0]!, "XGROUP CREATE h:s g $ MKSTREAM");
    const reads = [us[0]!, us[1]!, eu[1]!].map((at, i) =>
      call(at, `XREADGROUP GROUP g c${i} COUNT 1 BLOCK 0 STREAMS h:s >`)
    );
    await world.sleep(300);
    const ids = await callAll(us[2]!, ...reads.map(() => "XADD h:s * f v"));
    assertEquals((await Promise.all(reads)).map((reply) => JSON.parse(reply)[0][1][0][0]).sort(), ids.toSorted());

    const fields = Array.from({ length: 600 }, (_, i) => `f${i}`);
    await call(us[0]!, ["HSET", "h:h", ...fields.flatMap((field) => [field, "1"])]);
    const found = new Set<string>();
    for (let cursor, i = 0; cursor !== "0"; i++) {
      const [next, page] = JSON.parse(await call(us[i % size]!, `HSCAN h:h ${cursor ?? 0} COUNT 200`));
      for (const field of page) found.add(field);
      cursor = next;
    }
    assertEquals(found, new Set([...fields, "1"]));
  });
}

for (const size of [3, 4]) {
  const options = { nodes: { eu: size, us: size } };
  testInRegions(`messages, events and invalidations arrive once (${size})`, options, async (world) => {
    const [eu, us] = [world.in("eu")[1]!, world.in("us")[1]!];
    await world.mustHome(eu, "prefix h:", "eu");
    assertEquals(await call(eu, "CONFIG SET notify-keyspace-events KA"), "OK");
    const subscribers = await Promise.all([eu, us].map(async (machine) => (await machine.connect())!));
    for (const one of subscribers) await one.call("PSUBSCRIBE", "*");
    await world.sleep(1000);
    await call(us, evalOf("redis.call('SET', KEYS[1], 1, 'PX', 500) redis.call('PUBLISH', 'c', 'script')", "h:a"));
    await call(us, "MULTI", "INCR h:n", "PUBLISH c multi", "EXEC");
    const heard = await Promise.all(subscribers.map((one) => one.receive(100, 5000)));
    for (const messages of heard) {
      const texts = messages.map((message) => JSON.parse(textOf(message))[3]);
      assertEquals(texts.sort(), ["expire", "expired", "incrby", "multi", "script", "set"]);
    }

    using cache = await connectRaw(world, us);
    await cache.send("HELLO 3\r\nCLIENT TRACKING ON\r\nHSET h:m f 1\r\n");
    for (const [i, writer] of [eu, us].entries()) {
      assertEquals(await cache.send("HGETALL h:m\r\n"), `%1\r\n$1\r\nf\r\n$1\r\n${i + 1}\r\n`);
      await call(writer, "HINCRBY h:m f 1");
      assertEquals(await cache.send(""), ">2\r\n$10\r\ninvalidate\r\n*1\r\n$3\r\nh:m\r\n");
    }

    // A Redis Cluster client follows at most one redirection, which stays in its datacenter.
    for (const machine of world.in("us")) {
      const reply = await call(machine, "CLUSTER SLOTS", "INCR h:c");
      const host = /MOVED \d+ ([\d.]+):/.exec(reply)?.[1];
      assert(host === undefined || world.in("us").includes(world.find(host)!), reply);
      assertMatch(host === undefined ? reply : await call(world.find(host)!, "CLUSTER SLOTS", "INCR h:c"), /^\d+$/);
    }
  });

  testInRegions(
    `Memcached's items have homes (${size})`,
    { ...options, flags: { data_store: "memcached" } },
    async (world) => {
      await world.mustHome(world.machines[0]!, "prefix h:", "eu");
      using eu = await connectRaw(world, world.in("eu")[1]!);
      using us = await connectRaw(world, world.in("us")[1]!);
      const race = async (text: string) => (await Promise.all([eu.send(text), us.send(text)])).sort();
      assertEquals(await race("add h:a 0 0 1\r\n5\r\n"), ["NOT_STORED\r\n", "STORED\r\n"]);
      assertEquals(await race("incr h:a 1\r\n"), ["6\r\n", "7\r\n"]);
      const cas = /^VALUE h:a 0 1 (\d+)/.exec(await us.send("gets h:a\r\n"))![1];
      assertEquals(await race(`cas h:a 0 0 1 ${cas}\r\n8\r\n`), ["EXISTS\r\n", "STORED\r\n"]);
      assertEquals(await race("ma h:a v\r\n"), ["VA 1\r\n9\r\n", "VA 2\r\n10\r\n"]);
      assertEquals(await race("mg h:w N30\r\n"), ["HD W\r\n", "HD Z\r\n"]);
      assertEquals(
        await us.send(
          "set h:b 0 0 1 noreply\r\nb\r\nms h:c 1 q\r\nc\r\nset own 0 0 1 noreply\r\no\r\nget h:b own h:c\r\n",
        ),
        "VALUE h:b 0 1\r\nb\r\nVALUE own 0 1\r\no\r\nVALUE h:c 0 1\r\nc\r\nEND\r\n",
      );

      await world.mustHome(world.machines[0]!, "prefix u:", "us");
      await us.send("set u:a 0 0 1\r\nu\r\n");
      const both = "VALUE u:a 0 1\r\nu\r\nVALUE h:b 0 1\r\nb\r\nEND\r\n";
      assertEquals(await race("gat 0 u:a h:none h:b\r\n"), [both, both]);
      await world.mustHome(world.machines[0]!, "prefix u:", null);

      // ADD h:x in the binary protocol. The status is in bytes 6 and 7 of the reply.
      const add = `\x80\x02\0\x03\x08\0\0\0\0\0\0\x0c${"\0".repeat(20)}h:x1`;
      const statuses = await Promise.all(["eu", "us"].map(async (datacenter) => {
        using binary = await connectRaw(world, world.in(datacenter)[0]!);
        return (await binary.send(add)).charCodeAt(7);
      }));
      assertEquals(statuses.sort(), [0, 2]);

      assertEquals(await us.send("set h:t 0 1 1\r\nt\r\n", 3000), "STORED\r\n");
      assertEquals(await race("get h:t\r\n"), ["END\r\n", "END\r\n"]);
      for (const flush of ["flush_all", "flush_all 2"]) {
        assertEquals(
          await us.send(`set h:a 0 0 1 noreply\r\n1\r\nset own 0 0 1\r\n1\r\n${flush}\r\n`, 3500),
          "STORED\r\nOK\r\n",
        );
        assertEquals(await race("get h:a\r\nget own\r\n"), ["END\r\nEND\r\n", "END\r\nEND\r\n"]);
      }
    },
  );
}
