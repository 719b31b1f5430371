/** The Kubernetes manifests are valid and agree with the program. */
import { assertEquals, assertThrows } from "@std/assert";
import { Deployment } from "kubernetes-models/apps/v1/Deployment";
import { StatefulSet } from "kubernetes-models/apps/v1/StatefulSet";
import { CronJob } from "kubernetes-models/batch/v1/CronJob";
import { Job } from "kubernetes-models/batch/v1/Job";
import { NetworkPolicy } from "kubernetes-models/networking.k8s.io/v1/NetworkPolicy";
import { PodDisruptionBudget } from "kubernetes-models/policy/v1/PodDisruptionBudget";
import { Role } from "kubernetes-models/rbac.authorization.k8s.io/v1/Role";
import { RoleBinding } from "kubernetes-models/rbac.authorization.k8s.io/v1/RoleBinding";
import { ServiceAccount } from "kubernetes-models/v1/ServiceAccount";
import { PersistentVolumeClaim } from "kubernetes-models/v1/PersistentVolumeClaim";
import { Service } from "kubernetes-models/v1/Service";
import { peerPortOf, WORKERS_MAX } from "../../../core/ring/worker_tokens.ts";
import denoJson from "../../../deno.json" with { type: "json" };
import { container, type Manifest, manifests, services, statefulSet } from "../../support/deploy/manifests.ts";
import { unreadKeys } from "../../support/deploy/unread_keys.ts";

const kinds = {
  Role,
  RoleBinding,
  ServiceAccount,
  CronJob,
  Deployment,
  Job,
  NetworkPolicy,
  PersistentVolumeClaim,
  PodDisruptionBudget,
  Service,
  StatefulSet,
};

/** Returns the unknown fields. Throws if a field is invalid or missing. */
function check(manifest: Manifest): readonly string[] {
  const Kind = kinds[manifest.kind as keyof typeof kinds] as unknown as new (data: unknown) => {
    apiVersion: string;
    validate(): void;
  };
  assertEquals(new Kind({}).apiVersion, manifest.apiVersion);
  const validate = (watched: unknown) =>
    Kind.prototype.validate.call(Object.assign(Object.create(Kind.prototype), watched));
  return unreadKeys({ ...manifest }, validate);
}

Deno.test("every manifest is valid, without unknown fields", () => {
  assertEquals(new Set(manifests.map(({ kind }) => kind)), new Set(Object.keys(kinds)));
  for (const manifest of manifests) assertEquals(check(manifest), [], `${manifest.kind} ${manifest.metadata.name}`);
});

Deno.test("check() finds unknown and invalid fields", () => {
  const set = structuredClone(statefulSet) as unknown as Manifest & { spec: StatefulSet["spec"] };
  const container = set.spec!.template.spec!.containers[0]! as unknown as Record<string, unknown>;
  assertEquals(check(set), []);
  container.imagePulPolicy = "Always";
  assertEquals(check(set), [".spec.template.spec.containers.0.imagePulPolicy"]);
  container.ports = [{ containerPort: "8102" }];
  assertThrows(() => check(set), Error, "containerPort must be integer");
});

Deno.test("the services select the pods and their ports, and the image has this version", () => {
  assertEquals(container.image!.split(":")[1], denoJson.version);
  assertEquals(statefulSet.spec!.serviceName, services.find(({ spec }) => spec!.clusterIP === "None")!.metadata!.name);
  for (const { spec } of services) {
    assertEquals(spec!.selector, statefulSet.spec!.template.metadata!.labels);
    for (const { targetPort, port } of spec!.ports!) {
      assertEquals(container.ports!.find(({ name }) => name === targetPort)?.containerPort, port);
    }
  }
});

Deno.test("all manifests name the same image, in a registry that can't exist", () => {
  const images = new Set(JSON.stringify(manifests).match(/(?<="image":")[^"]+/g));
  assertEquals([...images], [`registry.invalid/dynomite:${denoJson.version}`]);
});

Deno.test("the network policy opens the ports of all workers", () => {
  const { spec } = manifests.find(({ kind }) => kind === "NetworkPolicy") as unknown as NetworkPolicy;
  const portOf = (name: string) => container.ports!.find((port) => port.name === name)!.containerPort;
  assertEquals(spec!.ingress!.map(({ ports }) => ports!.filter(({ endPort }) => endPort)), [
    [{ port: peerPortOf(portOf("peers"), 2), endPort: peerPortOf(portOf("peers"), WORKERS_MAX) }],
    [{ port: portOf("cluster") + 1, endPort: portOf("cluster") + WORKERS_MAX - 1 }],
    [],
  ]);
});
