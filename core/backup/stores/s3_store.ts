/** A store in an S3-compatible bucket. Large objects travel in parts, so that a failure repeats only one part. */
import { concatBytes, encode } from "../../lib/bytes.ts";
import { TransferError } from "../errors.ts";
import { SILENCE_MS } from "./http.ts";
import { S3Client, S3Error, type S3Options, type S3Response } from "./s3_client.ts";
import type { S3Location } from "./s3_location.ts";
import type { Store } from "./store.ts";
import { textsOf } from "./xml.ts";

/** S3 accepts up to 10,000 parts. All but the last need at least 5 MiB. */
const PART_BYTES = 16 * 2 ** 20;
const PARTS_MAX = 10_000;
/** A store can be silent while it joins the parts, so it gets time to copy them at this rate. */
const JOINED_BYTES_PER_MS = 10_000;
/** Metadata that tells whether an object is the result of a certain multipart upload. */
const UPLOAD_MARK = "x-amz-meta-upload";

/** Returns the bytes `[start, end)` of an object. */
type PartReader = (start: number, end: number) => Uint8Array;

const unless = (code: string) => (error: unknown): undefined => {
  if (!(error instanceof S3Error && error.code === code)) throw error;
};

export class S3Store implements Store {
  readonly name: string;
  readonly #prefix: string;
  readonly #client: S3Client;
  readonly #objectHeaders: S3Options["objectHeaders"];

  constructor(location: S3Location, options: S3Options) {
    this.name = location.name;
    this.#prefix = location.key && `${location.key}/`;
    this.#client = new S3Client(location, options);
    this.#objectHeaders = options.objectHeaders;
  }

  put(name: string, bytes: Uint8Array): Promise<void> {
    return this.upload(name, bytes.length, (start, end) => bytes.subarray(start, end));
  }
  get(name: string): Promise<Uint8Array | undefined> {
    return Array.fromAsync(this.download(name)).then((parts) => concatBytes(...parts), unless("NoSuchKey"));
  }
  async remove(name: string): Promise<void> {
    await this.#client.send("DELETE", this.#prefix + name).catch(unless("NoSuchKey"));
  }
  async list(): Promise<string[]> {
    const names: string[] = [];
    const query: Record<string, string> = { "list-type": "2", prefix: this.#prefix, delimiter: "/" };
    for (;;) {
      const { body } = await this.#client.send("GET", "", { query });
      const texts = textsOf(body);
      for (const key of texts.Key ?? []) names.push(key.slice(this.#prefix.length));
      // A short or empty page needn't be the last one.
      if (texts.IsTruncated?.[0] === "false") return names;
      const token = texts.NextContinuationToken?.[0];
      if (!token || token === query["continuation-token"]) throw this.#unexpected("ListObjectsV2");
      query["continuation-token"] = token;
    }
  }

  /** The headers of an object; undefined if there is none. */
  async head(name: string): Promise<Headers | undefined> {
    return (await this.#client.send("HEAD", this.#prefix + name).catch(unless("404")))?.headers;
  }

  /** Throws `S3Error` if the object doesn't exist, or is replaced meanwhile. */
  async *download(name: string): AsyncGenerator<Uint8Array> {
    for (let offset = 0, size = 1, tag: string | null = null; offset < size;) {
      const headers: Record<string, string> = {
        range: `bytes=${offset}-${offset + PART_BYTES - 1}`,
        ...tag ? { "if-match": tag } : {},
      };
      // An empty object has no valid range.
      const part: S3Response | undefined = await this.#client.send("GET", this.#prefix + name, { headers })
        .catch(unless("InvalidRange"));
      if (part === undefined) return;
      const [, start = 0, total = 0] = /(\d+)-\d+\/(\d+)/.exec(part.headers.get("content-range") ?? "") ?? [];
      size = Number(total);
      if (Number(start) !== offset || (size > 0 && part.body.length === 0)) throw this.#unexpected("GetObject");
      offset += part.body.length;
      tag = part.headers.get("etag");
      yield part.body;
    }
  }

  async upload(name: string, size: number, read: PartReader): Promise<void> {
    const [client, key, headers] = [this.#client, this.#prefix + name, this.#objectHeaders];
    if (size <= PART_BYTES) return void await client.send("PUT", key, { headers, body: read(0, size) });
    const mark = crypto.randomUUID();
    const begun = await client.send("POST", key, {
      query: { uploads: "" },
      headers: { ...headers, [UPLOAD_MARK]: mark },
    });
    const uploadId = textsOf(begun.body).UploadId?.[0];
    if (uploadId === undefined) throw this.#unexpected("CreateMultipartUpload");
    try {
      const parts = await this.#uploadParts(key, uploadId, size, read);
      const done = await client.send("POST", key, {
        query: { uploadId },
        headers: { "content-type": "application/xml" },
        body: encode(`<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`),
        silenceMs: SILENCE_MS + size / JOINED_BYTES_PER_MS,
      }).catch(unless("NoSuchUpload"));
      if (done !== undefined && textsOf(done.body).ETag !== undefined) return;
      // An earlier attempt may have completed the upload, and lost its response.
      if ((await this.head(name))?.get(UPLOAD_MARK) !== mark) throw this.#unexpected("CompleteMultipartUpload");
    } catch (error) {
      // The parts cost money until the upload is aborted.
      await client.sendOnce("DELETE", key, { query: { uploadId } }).catch(() => {});
      throw error;
    }
  }
  /** Returns the list of the parts in XML. */
  async #uploadParts(key: string, uploadId: string, size: number, read: PartReader): Promise<string> {
    const partBytes = Math.max(PART_BYTES, Math.ceil(size / PARTS_MAX));
    let parts = "";
    for (let start = 0, number = 1; start < size; start += partBytes, number++) {
      const { headers } = await this.#client.send("PUT", key, {
        query: { partNumber: String(number), uploadId },
        body: read(start, Math.min(size, start + partBytes)),
      });
      parts += `<Part><PartNumber>${number}</PartNumber><ETag>${headers.get("etag")}</ETag></Part>`;
    }
    return parts;
  }

  #unexpected(operation: string): TransferError {
    return new TransferError(`${this.name}: unexpected response to ${operation}`);
  }
}
