/**
 * The preStop hook. A pod isn't told whether it is restarted or removed, so the hook queries the Kubernetes API.
 * Kubernetes stops the pod as soon as the hook ends, whatever its exit code, so an error must not end it early.
 */
import { looseObject, number, optional, string } from "valibot";
import { topologyBody } from "../../../core/reports/admin_bodies.ts";
import { sleep } from "../../../core/system/clock.ts";
import { messageOf } from "../../../core/system/logger.ts";
import { readTextFile } from "../../options/text_file.ts";
import { AdminClient, AdminError, StatusError } from "../shared/admin_client.ts";

const ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";
const API = { kind: "tcp", host: "kubernetes.default.svc", port: 443 } as const;
const metadata = optional(looseObject({ deletionTimestamp: optional(string()) }), {});
const namespaceBody = looseObject({ metadata });
/** A StatefulSet, or its scale. */
const setBody = looseObject({ metadata, spec: looseObject({ replicas: optional(number(), 0) }) });

/** The time that Kubernetes needs to stop sending new clients to a pod. */
const DRAIN_MS = 5_000;
const POLL_MS = 1_000;
/** How long the API or the node must keep failing before the hook acts on that. */
const PATIENCE_MS = 60_000;
/** With a lower replication factor, a quorum needs every replica, so no node is ever safe to stop. */
const COPIES_MIN = 3;

export interface Pod {
  readonly ordinal: number;
  /** The size of its StatefulSet; 0 while that is being deleted. */
  readReplicas(): Promise<number>;
  /** True if the other nodes can do without this one, or never will. */
  mayStop(): Promise<boolean>;
  /** Hands over its keys, and leaves the ring. */
  leave(): Promise<unknown>;
}

/**
 * Settles when the pod has left its cluster, may stop, or stops with the whole cluster. Rejects if the node doesn't
 * answer, or if it may stop but perhaps should have left; Kubernetes shows the reason as an event.
 */
export async function prepareStop(pod: Pod, clock: AdminClient["clock"]): Promise<void> {
  const startedAt = clock.now();
  const hasLasted = (since: number) => clock.now() - since >= PATIENCE_MS;
  let [authenticatedAt, answeredAt] = [startedAt, startedAt];
  let replicas: number | undefined;
  for (;; await sleep(POLL_MS, clock)) {
    let failure: unknown;
    try {
      replicas = await pod.readReplicas();
    } catch (error) {
      failure = error;
    }
    const status = failure instanceof StatusError ? failure.status : undefined;
    if (status !== 401) authenticatedAt = clock.now();
    // The StatefulSet was deleted, perhaps with its service account. Like scaling to 0, that only stops the cluster.
    if (status === 404 || hasLasted(authenticatedAt)) replicas = 0;
    const isRemoved = replicas !== undefined && replicas > 0 && pod.ordinal >= replicas;
    try {
      if (isRemoved) return void await pod.leave();
    } catch (error) {
      failure = error;
    }
    const isRestart = replicas !== undefined && !isRemoved;
    if (clock.now() - startedAt < (isRestart ? DRAIN_MS : PATIENCE_MS)) {
      answeredAt = clock.now();
      continue;
    }
    try {
      const mayStop = (replicas ?? COPIES_MIN) < COPIES_MIN || await pod.mayStop();
      answeredAt = clock.now();
      if (!mayStop) continue;
    } catch (error) {
      if (hasLasted(answeredAt)) throw error;
      continue;
    }
    if (isRestart) return;
    throw new AdminError(`the node stops, and remains a member: ${messageOf(failure)}`);
  }
}

/**
 * The size of a StatefulSet, or 0 while it or its namespace is being deleted: it can then outlive its pods. The role of
 * earlier manifests may read only the scale, which shows neither.
 */
export async function readSize(api: Pick<AdminClient, "getObject">, namespace: string, name: string): Promise<number> {
  const path = `/apis/apps/v1/namespaces/${namespace}/statefulsets/${name}`;
  const set = await api.getObject(path, setBody).catch((error) => {
    if (error instanceof StatusError && error.status === 403) return api.getObject(`${path}/scale`, setBody);
    throw error;
  });
  const space = await api.getObject(`/api/v1/namespaces/${namespace}`, namespaceBody).catch(() => undefined);
  return (set.metadata.deletionTimestamp ?? space?.metadata.deletionTimestamp) === undefined ? set.spec.replicas : 0;
}

/** The pod in which this process runs. `client` reaches its node. */
export function thisPod(client: AdminClient, leave: Pod["leave"]): Pod {
  const [, name, ordinal] = /^([^.]+)-(\d+)(?:\.|$)/.exec(Deno.hostname()) ?? [];
  if (name === undefined) throw new AdminError(`expected the host name of a pod, such as db-0, got ${Deno.hostname()}`);
  const read = (file: string) =>
    readTextFile(`${ACCOUNT}/${file}`).then((text) => text.trim(), ({ message }) => {
      throw new AdminError(`${ACCOUNT}/${file}: ${message}`);
    });
  return {
    ordinal: Number(ordinal),
    leave,
    async readReplicas() {
      const https = { ca: await read("ca.crt"), anyHost: false };
      const api = new AdminClient(API, { token: await read("token"), timeoutMs: 30_000, https });
      return await readSize(api, await read("namespace"), name);
    },
    async mayStop() {
      if ((await client.get("/safe_to_stop")).status === 200) return true;
      const { copies = COPIES_MIN } = await client.getObject("/topology", topologyBody);
      return copies < COPIES_MIN;
    },
  };
}
