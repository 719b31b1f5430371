/** SeaweedFS as an S3 server that checks signatures, behind a proxy that can change requests and responses. */
import { AwsClient } from "aws4fetch";
import { freePort, until } from "./program.ts";
import { startOnFreePort } from "./real_servers.ts";
import { Folder } from "./transfers.ts";

export const S3_KEYS = { AWS_ACCESS_KEY_ID: "tester", AWS_SECRET_ACCESS_KEY: "a/secret+key" };

export class Seaweed extends AsyncDisposableStack {
  /** The server, which has the bucket `bucket`, and the proxy. */
  url = "";
  proxyUrl = "";
  /** Answers the proxy's requests. It may change `url` before it calls `forward`. */
  intercept = (_method: string, _url: URL, forward: () => Promise<Response>): Response | Promise<Response> => forward();

  async start(): Promise<void> {
    const { path } = this.use(new Folder());
    const { AWS_ACCESS_KEY_ID: accessKey, AWS_SECRET_ACCESS_KEY: secretKey } = S3_KEYS;
    const identities = [{ name: "tester", credentials: [{ accessKey, secretKey }], actions: ["Admin"] }];
    await Deno.writeTextFile(`${path}/s3.json`, JSON.stringify({ identities }));
    const server = await startOnFreePort(undefined, undefined, undefined, (port) => ({
      program: "weed",
      endSignal: "SIGKILL",
      args: [
        ...["-logtostderr", "server", "-s3", `-dir=${path}`, `-s3.config=${path}/s3.json`, "-ip=127.0.0.1"],
        ...["-master.peers=none", "-master.telemetry=false", "-master.volumeSizeLimitMB=64", "-volume.max=100"],
        ...["-volume.minFreeSpace=0", "-s3.port.iceberg=0", `-s3.port=${port}`],
        ...["master", "volume", "filer"].map((part) => `-${part}.port=${freePort()}`),
        ...["master", "volume", "filer", "s3"].map((part) => `-${part}.port.grpc=${freePort()}`),
        ...["filer", "s3"].map((part) => `-${part}.localSocket=${path}/${part}.sock`),
      ],
    }));
    this.url = `http://127.0.0.1:${this.use(server).port}`;
    const client = new AwsClient({ accessKeyId: accessKey, secretAccessKey: secretKey, service: "s3", retries: 0 });
    await until("SeaweedFS has made a bucket", async () => {
      const response = await client.fetch(`${this.url}/bucket`, { method: "PUT" });
      await response.bytes();
      return response.ok;
    });
    const proxy = this.use(Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async (request) => {
      const [{ method }, url, bytes] = [request, new URL(request.url), await request.bytes()];
      const headers = [...request.headers].filter(([name]) => /^(range|if-match|x-amz-meta)/.test(name));
      const body = bytes.length > 0 ? bytes : null;
      return this.intercept(
        method,
        url,
        () => client.fetch(this.url + url.pathname + url.search, { method, headers, body }),
      );
    }));
    this.proxyUrl = `http://127.0.0.1:${proxy.addr.port}`;
  }
}
