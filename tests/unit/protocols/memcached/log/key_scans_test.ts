import { assert, assertEquals } from "@std/assert";
import { KeyDump } from "../../../../../protocols/memcached/log/key_dump.ts";
import { KeyScans } from "../../../../../protocols/memcached/log/key_scans.ts";

for (const count of [0, 100, 50_000]) {
  Deno.test(`a scan lists all of ${count} keys, although a dump has room for 6,000`, () => {
    const keys = Array.from({ length: count }, (_, i) => `key:${i}`.padEnd(20, "."));
    let dumpCount = 0;
    const begin = (isWanted: (key: string) => boolean) => {
      const dump = new KeyDump(2 ** 17);
      for (const key of [...keys, "other"].filter(isWanted)) dump.add(key);
      dump.state = ++dumpCount === 3 ? "failed" : "done";
      return { dump, ended: Promise.resolve() };
    };
    const scans = new KeyScans({ begin }, { clock: { now: () => 0 } }, 1);
    const found = new Set<string>();
    let cursor: string | undefined;
    do {
      const page = scans.next(cursor, 1000, (key) => key !== "other");
      for (const key of page.keys) found.add(key);
      cursor = page.cursor;
    } while (cursor !== undefined);
    assertEquals(found, new Set(keys));
    assert(dumpCount <= 2 + count / 4000, `${dumpCount} dumps`);
  });
}
