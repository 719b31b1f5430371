/** Parses the Kubernetes manifests. */
import { parse } from "@std/yaml";
import backupText from "../../../conf/deploy/backup-cronjob.yaml" with { type: "text" };
import archiveText from "../../../conf/deploy/continuous-backup.yaml" with { type: "text" };
import restoreText from "../../../conf/deploy/restore-job.yaml" with { type: "text" };
import accountText from "../../../conf/deploy/kubernetes/account.yaml" with { type: "text" };
import disruptionText from "../../../conf/deploy/kubernetes/disruption.yaml" with { type: "text" };
import networkText from "../../../conf/deploy/kubernetes/network.yaml" with { type: "text" };
import nodesText from "../../../conf/deploy/kubernetes/nodes.yaml" with { type: "text" };
import servicesText from "../../../conf/deploy/kubernetes/services.yaml" with { type: "text" };
import type { Service } from "kubernetes-models/v1/Service";
import type { StatefulSet } from "kubernetes-models/apps/v1/StatefulSet";

export interface Manifest {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string };
}

export const manifests: readonly Manifest[] = [
  accountText,
  disruptionText,
  networkText,
  nodesText,
  servicesText,
  backupText,
  restoreText,
  archiveText,
]
  .flatMap((text) => text.split(/^---$/m).map((document) => parse(document) as Manifest));

function ofKind<T>(kind: string): readonly T[] {
  return manifests.filter((manifest) => manifest.kind === kind) as unknown as readonly T[];
}

export const statefulSet = ofKind<StatefulSet>("StatefulSet")[0]!;
export const container = statefulSet.spec!.template.spec!.containers[0]!;
export const services = ofKind<Service>("Service");

/** The environment of a pod in the namespace `shop`, as Kubernetes expands it. */
export function environmentOf(pod: string, secrets: Readonly<Record<string, string>>): Record<string, string> {
  const env: Record<string, string> = {};
  const fields: Record<string, string> = { "metadata.name": pod, "metadata.namespace": "shop" };
  for (const { name, value, valueFrom } of container.env!) {
    env[name] = value?.replaceAll(/\$\((\w+)\)/g, (written, variable) => env[variable] ?? written) ??
      (valueFrom!.fieldRef ? fields[valueFrom!.fieldRef.fieldPath]! : secrets[valueFrom!.secretKeyRef!.key]!);
  }
  return env;
}
