/**
 * Sequences of commands with blocked clients, and a player for them. The same sequence must get the same replies from a
 * Redis server and from a node.
 */
import { RespClient } from "./resp_client.ts";
import { showValue } from "./resp_value.ts";
import { HANG_MS } from "./until.ts";

/**
 * Clients `a` to `d` take their steps one after the other:
 *
 * - `a LPUSH k 1 | LLEN k`: sends commands, and reads their replies.
 * - `a? BLPOP k 0`: sends a command, which blocks the client.
 * - `a!`: reads the reply of a blocked client.
 * - `a@error`: sends CLIENT UNBLOCK for client `a` from another client, also `a@timeout`.
 * - `a#`: closes the connection, and waits until the server has noticed.
 */
export const listSequences: Readonly<Record<string, string>> = {
  "an element is there": "a RPUSH k 1 2 3 | BLPOP k 0 | BRPOP k 0 | LRANGE k 0 -1",
  "an element comes later": "a? BLPOP k 0 \n b RPUSH k 1 2 \n a! \n b LRANGE k 0 -1",
  "the first key with an element": "a RPUSH l 1 | RPUSH m 2 | BLPOP k l m 0 | BRPOP m l 1",
  "several keys, an element comes later": "a? BLPOP k l m 0 \n b RPUSH m 1 \n a! \n b EXISTS k l m",
  "the same key twice": "a? BLPOP k k 0 \n b RPUSH k 1 2 \n a! \n b LRANGE k 0 -1",
  "first come, first served":
    "a? BLPOP k 0 \n b? BRPOP l k 0 \n c? BLPOP k 0 \n d RPUSH k 1 2 3 4 \n a! \n b! \n c! \n d LRANGE k 0 -1",
  "an element for each": "a? BLPOP k 0 \n b? BLPOP k 0 \n d RPUSH k 1 \n a! \n d RPUSH k 2 \n b!",
  "timeout":
    "a BLPOP k 0.05 | BRPOP k l 0.05 | BLMOVE k l LEFT RIGHT 0.05 | BRPOPLPUSH k l 0.05 | BLMPOP 0.05 1 k LEFT",
  "invalid timeouts": "a BLPOP k x | BLPOP k -1 | BLMPOP x 1 k LEFT | BRPOPLPUSH k l -0.1",
  "invalid arguments": "a BLMOVE k l UP LEFT 0 | BLMPOP 0 0 k LEFT | BLMPOP 0 1 k | BLMPOP 0 1 k LEFT COUNT 0",
  "invalid arguments behind others": "a? BLPOP k 0 \n b BLMOVE k l UP LEFT 0 | BLMPOP 0 1 k TOP | BLPOP k z",
  "another type": "a SET k 1 | BLPOP k 0 | BLPOP l k 0.01",
  "a value of another type comes": "a? BLPOP k 0 \n b SET k 1 | DEL k | RPUSH k 2 \n a!",
  "a pipeline waits behind it": "a? BLPOP k 0 | SET n 1 | INCR n \n b GET n | RPUSH k 1 \n a! \n a! \n a! \n b GET n",
  "BLMOVE": "a? BLMOVE k l LEFT RIGHT 0 \n b RPUSH l 0 | RPUSH k 1 2 \n a! \n b LRANGE l 0 -1 | LRANGE k 0 -1",
  "BLMOVE to itself": "a? BLMOVE k k LEFT RIGHT 0 \n b RPUSH k 1 2 \n a! \n b LRANGE k 0 -1",
  "BRPOPLPUSH": "a? BRPOPLPUSH k l 0 \n b RPUSH k 1 2 \n a! \n b LRANGE l 0 -1 | LRANGE k 0 -1",
  "BLMOVE wakes who waits for its destination": "a? BLPOP l 0 \n b? BLMOVE k l LEFT LEFT 0 \n c LPUSH k 1 \n b! \n a!",
  "the destination has another type": "a? BLMOVE k l LEFT LEFT 0 \n b SET l 1 | LPUSH k 1 \n a! \n b LRANGE k 0 -1",
  "BLMPOP": "a? BLMPOP 0 2 k l RIGHT COUNT 2 \n b RPUSH l 1 2 3 \n a! \n b LRANGE l 0 -1",
  "RENAME": "a? BLPOP k 0 \n b RPUSH l 1 | RENAME l k \n a!",
  "COPY": "a? BLPOP k 0 \n b RPUSH l 1 | COPY l k \n a! \n b EXISTS k l",
  "SORT STORE": "a? BLPOP k 0 \n b RPUSH l 2 1 | SORT l STORE k \n a!",
  "LMOVE": "a? BLPOP k 0 \n b RPUSH l 2 1 | LMOVE l k LEFT LEFT \n a!",
  "a transaction": "a? BLPOP k 0 \n b MULTI | RPUSH k 1 2 | LLEN k | EXEC \n a! \n b LRANGE k 0 -1",
  "a transaction that takes it back": "a? BLPOP k 0 \n b MULTI | RPUSH k 1 | DEL k | EXEC | RPUSH k 2 \n a!",
  "inside a transaction":
    "a MULTI | BLPOP k 0 | BLMOVE k l LEFT LEFT 0 | BLMPOP 0 1 k LEFT | RPUSH k 1 | BRPOP k 0 | EXEC",
  "CLIENT UNBLOCK":
    "a? BLPOP k 0 \n a@timeout \n a! \n a? BLMOVE k l LEFT LEFT 0 \n a@error \n a! \n a@error \n a PING",
  "a client disconnects behind which a pipeline waits":
    "a? BLPOP k 0 | SET n 1 \n b? BLPOP k 0 \n a# \n c RPUSH k 1 2 \n b! \n c LRANGE k 0 -1 | GET n",
  "a client disconnects": "a? BLPOP k 0 \n b? BLPOP k 0 \n a# \n c RPUSH k 1 2 \n b! \n c LRANGE k 0 -1",
};

export const sortedSetSequences: Readonly<Record<string, string>> = {
  "a member is there": "a ZADD k 1 a 2 b 3 c | BZPOPMIN k 0 | BZPOPMAX k 0 | ZRANGE k 0 -1",
  "a member comes later": "a? BZPOPMIN k l 0 \n b ZADD l 1.5 a 2 b \n a! \n b ZRANGE l 0 -1",
  "each type has its own queue":
    "a? BLPOP k 0 \n b? BZPOPMIN k 0 \n c ZADD k 1 a 2 b \n b! \n c DEL k | LPUSH k 1 \n a!",
  "several clients": "a? BZPOPMIN k 0 \n b? BZPOPMAX k 0 \n c ZADD k 1 a 2 b 3 c \n a! \n b! \n c ZRANGE k 0 -1",
  "BZMPOP": "a? BZMPOP 0 2 k l MAX COUNT 2 \n b ZADD l 1 a 2 b 3 c \n a! \n b ZRANGE l 0 -1",
  "timeout": "a BZPOPMIN k 0.05 | BZPOPMAX k l 0.05 | BZMPOP 0.05 1 k MIN | BZPOPMIN k x | BZMPOP 0 1 k TOP",
  "ZUNIONSTORE, ZINCRBY":
    "a? BZPOPMIN k 0 \n b ZINCRBY l 1 a | ZUNIONSTORE k 1 l \n a! \n a? BZPOPMAX k 0 \n b ZINCRBY k 2 b \n a!",
};

export const streamSequences: Readonly<Record<string, string>> = {
  "entries are there": "a XADD k 1-1 f v | XREAD BLOCK 0 STREAMS k 0",
  "an entry comes later": "a XADD k 1-1 f v \n a? XREAD BLOCK 0 STREAMS k 1-1 \n b XADD k 1-2 f v \n a!",
  "the newest entry": "a XADD k 1-1 f v \n a? XREAD BLOCK 0 STREAMS k $ \n b XADD k 1-2 f v \n a!",
  "the newest entry of a missing stream": "a? XREAD COUNT 1 BLOCK 0 STREAMS k $ \n b XADD k 1-2 f v \n a!",
  "several streams":
    "a XADD k 1-1 f v | XADD l 1-1 f v \n a? XREAD BLOCK 0 STREAMS k l m $ 5 $ \n b XADD l 4-0 f v | XADD k 1-2 f v \n a!",
  "every reader gets the entry":
    "a? XREAD BLOCK 0 STREAMS k $ \n b? XREAD BLOCK 0 STREAMS k 0 \n c XADD k 1-1 f v \n a! \n b!",
  "timeout":
    "a XREAD BLOCK 20 STREAMS k $ | XREAD BLOCK x STREAMS k $ | XREAD BLOCK -1 STREAMS k $ | XREAD BLOCK 1 STREAMS k",
  "another type": "a SET k 1 | XREAD BLOCK 0 STREAMS k $ | XREAD BLOCK 0 STREAMS k 0",
  "in a transaction": "a XADD k 1-1 f v | MULTI | XREAD BLOCK 0 STREAMS k $ | XREAD BLOCK 0 STREAMS k 0 | EXEC",
  "a group":
    `a XGROUP CREATE k g $ MKSTREAM \n a? XREADGROUP GROUP g a BLOCK 0 STREAMS k > \n b? XREADGROUP GROUP g b BLOCK 0 STREAMS k >
    c XADD k 1-1 f v \n a! \n c XADD k 1-2 f v \n b! \n a XREADGROUP GROUP g a BLOCK 0 STREAMS k 0 | XPENDING k g`,
  "a group with the name of an option":
    "a XGROUP CREATE k block $ MKSTREAM \n a? XREADGROUP GROUP block streams BLOCK 0 STREAMS k > \n b XADD k 1-1 f v \n a!",
  "a group that doesn't exist": "a XREADGROUP GROUP g a BLOCK 0 STREAMS k >",
  "the stream of a group is replaced":
    "a XGROUP CREATE k g $ MKSTREAM \n a? XREADGROUP GROUP g a BLOCK 0 STREAMS k > \n b SET k 1 \n a!",
  "CLIENT UNBLOCK": "a? XREAD BLOCK 0 STREAMS k $ \n a@timeout \n a!",
};

export interface Server {
  readonly host?: string;
  readonly port: number;
}

/** Plays a sequence on a server, and returns all replies. */
export async function play({ port, host }: Server, protocol: 2 | 3, sequence: string): Promise<string[]> {
  using observer = await RespClient.connect(port, 2, host);
  const clients = new Map<string, RespClient>();
  const ids = new Map<string, string>();
  const replies = [showValue(await observer.call("FLUSHALL"))];
  const blockedCount = async () =>
    Number(/blocked_clients:(\d+)/.exec((await observer.call("INFO", "clients")).text)![1]);
  const blocked = new Set<string>();
  const untilBlocked = async () => {
    const deadline = Date.now() + HANG_MS;
    for (let count = await blockedCount(); count !== blocked.size; count = await blockedCount()) {
      if (Date.now() > deadline) throw new Error(`expected ${blocked.size} blocked clients, got ${count}: ${sequence}`);
    }
  };
  try {
    for (const step of sequence.split("\n").map((line) => line.trim())) {
      const name = step[0]!;
      if (!clients.has(name)) {
        clients.set(name, await RespClient.connect(port, protocol, host));
        ids.set(name, showValue(await clients.get(name)!.call("CLIENT", "ID")).slice(1));
      }
      const client = clients.get(name)!;
      const commands = step.slice(2).split("|").map((line) => line.trim().split(" "));
      if (step[1] === " ") replies.push(...(await client.pipeline(commands)).map(showValue));
      else if (step[1] === "?") {
        await client.sendAll(commands);
        blocked.add(name);
        await untilBlocked();
      } else if (step[1] === "!") {
        replies.push(`${name}: ${showValue((await client.replies(1))[0]!)}`);
        blocked.delete(name);
      } else if (step[1] === "@") {
        replies.push(showValue(await observer.call("CLIENT", "UNBLOCK", ids.get(name)!, step.slice(2))));
      } else if (step[1] === "#") {
        client.close();
        clients.delete(name);
        blocked.delete(name);
        await untilBlocked();
      } else throw new Error(`unknown step: ${step}`);
    }
  } finally {
    for (const client of clients.values()) client.close();
  }
  return replies;
}
