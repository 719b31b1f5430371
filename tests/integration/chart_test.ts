/** The Helm chart, as far as it can be checked without a cluster. tests/smoke/regions.sh installs it. */
import { assert, assertEquals, assertObjectMatch, assertRejects } from "@std/assert";
import { parse, parseAll } from "@std/yaml";
import { StatefulSet } from "kubernetes-models/apps/v1/StatefulSet";
import { Job } from "kubernetes-models/batch/v1/Job";
import { DEPLOY, MANIFESTS, render, renderManifest } from "../../conf/tools/manifests.ts";
import denoJson from "../../deno.json" with { type: "json" };
import type { Manifest } from "../support/deploy/manifests.ts";
import { testWith } from "../support/real_servers.ts";

testWith(["helm"], "the chart passes helm lint, has this version, and generates the manifests", async () => {
  assert((await new Deno.Command("helm", { args: ["lint", "--strict", `${DEPLOY}chart`] }).output()).success);
  const { version } = denoJson;
  assertObjectMatch(parse(await Deno.readTextFile(`${DEPLOY}chart/Chart.yaml`))!, { version, appVersion: version });
  for (const path of MANIFESTS) {
    assertEquals(await Deno.readTextFile(DEPLOY + path), await renderManifest(path), "run deno task manifests");
  }
});

testWith(["helm"], "the chart passes its values on", async () => {
  const values = {
    ...{ region: "ap", domain: "ap.example", join: ["eu.example"], zones: ["a", "b", "c"], existingSecret: "shared" },
    ...{ merge: ["a:", "b:"], homes: ["--all eu --then us,ap"], options: { max_held_writes: 2_000_000 } },
    tls: { issuerRef: { kind: "ClusterIssuer", name: "internal" } },
    monitoring: { serviceMonitor: true, alerts: true, runbookUrl: "https://wiki.example/alerts" },
  };
  const text = await render("--kube-version=1.35.0", `--set-json=${JSON.stringify(values)}`);
  const find = <T>(kind: string) => (parseAll(text) as Manifest[]).find((manifest) => manifest.kind === kind) as T;
  const [set, job] = [new StatefulSet(find("StatefulSet")), new Job(find("Job"))];
  for (const manifest of [set, job]) manifest.validate();
  const env = set.spec!.template.spec!.containers[0]!.env!.map(({ name, value, valueFrom }) => [
    name.replace("DYNOMITE_CONF_", ""),
    value ?? valueFrom!.secretKeyRef?.name ?? valueFrom!.fieldRef!.fieldPath,
  ]);
  assertObjectMatch(Object.fromEntries(env), {
    HOST: "$(POD_NAME).ap.example",
    JOIN: "eu.example,dynomite-db-0.ap.example,dynomite-db-1.ap.example,dynomite-db-2.ap.example",
    RACK: "metadata.labels['topology.kubernetes.io/zone']",
    ...{ DATACENTER: "ap", SECRET: "shared", MERGE: "a:,b:", MAX_HELD_WRITES: "2000000", TLS_KEY_FILE: "/tls/tls.key" },
  });
  const { args } = job.spec!.template.spec!.initContainers![0]!;
  assertEquals(args!.join(" "), "home --all eu --then us,ap dynomite-db-nodes:22222");
  assert(find("Certificate") && find("ServiceMonitor"));
  assert(text.includes("runbook_url: https://wiki.example/alerts#dynomitenodedown\n"));
});

testWith(["helm"], "the chart refuses values that wouldn't work", async () => {
  const errors = {
    "replica=6": "additional properties 'replica' not allowed",
    "zones={a,b,c},replicas=4": "a multiple of the number of zones",
    "join={eu.example}": "join needs region and domain",
  };
  for (const [values, error] of Object.entries(errors)) {
    await assertRejects(() => render("--kube-version=1.35.0", `--set=${values}`), Error, error);
  }
  await assertRejects(() => render("--kube-version=1.34.0", "--set=zones={a,b,c}"), Error, "needs Kubernetes 1.35");
});
