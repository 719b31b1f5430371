/** A single backup in a bucket. It passes through a local file, because its header is known only at its end. */
import { TransferError, UrlError } from "../../core/backup/errors.ts";
import { S3Error, type S3Options } from "../../core/backup/stores/s3_client.ts";
import type { S3Location } from "../../core/backup/stores/s3_location.ts";
import { S3Store } from "../../core/backup/stores/s3_store.ts";
import { writeAll } from "../../core/backup/write_all.ts";
import { bytes } from "../../core/lib/amounts.ts";
import { datedName, SHARE_MIN } from "./former_backups.ts";
import type { Progress } from "./progress.ts";

export class S3File {
  readonly #store: S3Store;
  readonly #name: string;

  constructor(location: S3Location, options: S3Options) {
    const parts = location.key.split("/");
    this.#name = parts.pop()!;
    if (this.#name === "") throw new UrlError(`${location.name}: expected s3://bucket/file, got only a bucket`);
    this.#store = new S3Store({ ...location, key: parts.join("/") }, options);
  }

  /** Returns undefined if the object doesn't exist. */
  async stat(): Promise<{ size: number; modifiedAt: number } | undefined> {
    const headers = await this.#store.head(this.#name).catch(async (error) => {
      // The response to HEAD has no body with the reason.
      if (error instanceof S3Error) await this.#store.download(this.#name).next();
      throw error;
    });
    return headers &&
      { size: Number(headers.get("content-length")), modifiedAt: Date.parse(headers.get("last-modified")!) };
  }

  async download(path: string, progress: Progress): Promise<void> {
    using file = await Deno.open(path, { createNew: true, write: true, mode: 0o600 });
    let size = 0;
    for await (const part of this.#store.download(this.#name)) {
      writeAll(file, part);
      progress.begin(`downloading: ${bytes(size += part.length)}`);
    }
  }

  /** Uploads a file from a temporary folder. A much larger object that it replaces is kept under another name. */
  async replace(path: string, progress: Progress): Promise<void> {
    const former = await this.stat();
    if (former !== undefined && (await Deno.stat(path)).size < SHARE_MIN * former.size) {
      const kept = datedName(this.#name, new Date(former.modifiedAt));
      await this.download(`${path}.former`, progress);
      await this.#upload(`${path}.former`, kept, progress);
      progress.notice(
        `the previous backup has ${bytes(former.size)}, far more than this one, so it is kept as ${kept}`,
      );
    }
    await this.#upload(path, this.#name, progress);
  }
  async #upload(path: string, name: string, progress: Progress): Promise<void> {
    using file = await Deno.open(path);
    const { size } = await file.stat();
    await this.#store.upload(name, size, (start, end) => {
      progress.begin(`uploading: ${bytes(start)} of ${bytes(size)}`);
      const part = new Uint8Array(end - start);
      file.seekSync(start, Deno.SeekMode.Start);
      for (let filled = 0; filled < part.length;) {
        const count = file.readSync(part.subarray(filled));
        if (count === null) throw new TransferError(`${path} was truncated during its upload`);
        filled += count;
      }
      return part;
    });
  }
}
