/** A pod isn't told whether it stops for a restart or for good, so it asks the API of Kubernetes. */
import { looseObject, number, optional } from "valibot";
import { readTextFile } from "../../text_file.ts";
import { AdminClient, AdminError } from "../shared/admin_client.ts";

const ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";
const API = { kind: "tcp", host: "kubernetes.default.svc", port: 443 } as const;
const scaleBody = looseObject({ spec: looseObject({ replicas: optional(number(), 0) }) });

/** True if the StatefulSet of this pod has shrunk, and no longer has it. With 0 replicas a cluster is only stopped. */
export async function isScaledDown(): Promise<boolean> {
  const [, name, ordinal] = /^([^.]+)-(\d+)(?:\.|$)/.exec(Deno.hostname()) ?? [];
  if (name === undefined) throw new AdminError(`expected the host name of a pod, such as db-0, got ${Deno.hostname()}`);
  const read = (file: string) =>
    readTextFile(`${ACCOUNT}/${file}`).then((text) => text.trim(), ({ message }) => {
      throw new AdminError(`${ACCOUNT}/${file}: ${message}`);
    });
  const https = { ca: await read("ca.crt"), anyHost: false };
  const api = new AdminClient(API, { token: await read("token"), timeoutMs: 30_000, https });
  const path = `/apis/apps/v1/namespaces/${await read("namespace")}/statefulsets/${name}/scale`;
  const { spec: { replicas } } = await api.getObject(path, scaleBody);
  return replicas > 0 && Number(ordinal) >= replicas;
}
