import { replaceFile, unlessMissing } from "../local_files.ts";
import type { Store } from "./store.ts";

/** A store in an existing folder. If that vanishes with its volume, calls fail instead of filling another disk. */
export class FolderStore implements Store {
  constructor(readonly name: string) {}

  put(name: string, bytes: Uint8Array): Promise<void> {
    return replaceFile(`${this.name}/${name}`, async (file) => {
      for (let written = 0; written < bytes.length;) written += await file.write(bytes.subarray(written));
      await file.sync();
    });
  }
  get(name: string): Promise<Uint8Array | undefined> {
    return Deno.readFile(`${this.name}/${name}`).catch(unlessMissing);
  }
  list(): Promise<string[]> {
    return Array.fromAsync(Deno.readDir(this.name), ({ name }) => name);
  }
  remove(name: string): Promise<void> {
    return Deno.remove(`${this.name}/${name}`).catch(unlessMissing);
  }
}
