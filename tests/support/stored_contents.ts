import type { Engine } from "../../core/storage/embedded/mod.ts";
import { readValue } from "../../core/storage/embedded/values.ts";

/** A text for each key of an engine: its database, name, expiry, encoding and value. */
export function contentsOf(engine: Engine): string[] {
  const found: string[] = [];
  engine.expiry.ignoreDuring(() => {
    for (const dataset of engine.datasets) {
      const names: Uint8Array[] = [];
      for (let cursor = 0;;) {
        cursor = dataset.listing.scan(cursor, 100, (key) => void names.push(key.slice()));
        if (cursor === 0) break;
      }
      for (const name of names) {
        const id = dataset.keyspace.find(name);
        const { expiresAt, count } = dataset.keyspace;
        const value = readValue(dataset);
        found.push(Deno.inspect([dataset.number, name, expiresAt, count, id !== 0, value], {
          depth: 9,
          iterableLimit: Infinity,
          strAbbreviateSize: Infinity,
        }));
      }
    }
  });
  return found.sort();
}
