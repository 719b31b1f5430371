/** Plays Compose and Kubernetes: the image runs in namespaces, with the commands, settings and hooks of the files. */
import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { parse } from "@std/yaml";
import { statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { TestAuthority } from "../support/certificates.ts";
import { CheckedLoad } from "../support/checked_load.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { NamespaceCluster } from "../support/cluster/namespaces.ts";
import { composeText } from "../support/deploy/compose.ts";
import { Containers, IN_IMAGE } from "../support/deploy/containers.ts";
import { container, environmentOf, statefulSet } from "../support/deploy/manifests.ts";
import { imagePlan, NONROOT } from "../support/distroless_root.ts";
import { NAMESPACES, testWith } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";
import { until } from "../support/until.ts";

const secrets: Record<string, string> = { secret: "0123456789abcdef", password: "pw", token: "t0ken" };
const healthy = (nodes: number) => `healthy: dc1 has ${nodes} nodes and 3 copies of each key`;
const isOnExt4OrXfs = [0xef53, 0x58465342].includes(statfsSync(tmpdir()).type);

/** stdout and stderr have only JSON, and the start has found nothing missing. */
function checkLog({ output }: Machine): void {
  for (const line of output.trimEnd().split("\n")) assertEquals(typeof JSON.parse(line).message, "string");
  assertEquals(output.match(/vanished client|can't read \/proc|has only IPv6/), null);
  assertEquals(output.includes("after a crash, this node has no vote"), !isOnExt4OrXfs);
}

testWith([NAMESPACES], `${IN_IMAGE}: the nodes of compose.yaml start at once, and become one cluster`, async () => {
  await using containers = await Containers.create();
  await using network = await NamespaceCluster.create();
  const text = composeText.replaceAll(/\$\{(\w+):\?.*\}/g, (_, name) => secrets[name.toLowerCase()]!);
  const { services } = parse(text) as {
    services: Record<string, Record<"environment" | "sysctls", Record<string, string>>>;
  };
  await network.explain(async () => {
    const nodes = await Promise.all(
      Object.entries(services).map(async ([name, { environment, sysctls }]) => {
        const withoutIpv6 = { ...sysctls, "net.ipv6.conf.all.disable_ipv6": 1 };
        const node = (await containers.install(await network.addMachine(name), environment, withoutIpv6)).start(
          containers.line(),
        );
        await node.succeed(`${containers.line(imagePlan.healthcheck)} --wait 100`);
        return node;
      }),
    );
    await nodes[0]!.reports(healthy(3));
    assertEquals(Deno.readTextFileSync(`${nodes[2]!.disk}/node.db.cluster`).match(/0123456789abcdef|"pw"|t0ken/), null);
    using client = await nodes[1]!.connect("pw");
    assertEquals((await client.call("SET", "city", "Porto")).text, "OK");
    assertStringIncludes((await client.call("INFO", "server")).text, "redis_mode:standalone");
    using clusterClient = await RespClient.connect(18102, 2, nodes[1]!.host);
    await clusterClient.call("AUTH", "pw");
    assertStringIncludes((await clusterClient.call("CLUSTER", "NODES")).text, "node3:18102");
    assertEquals((await client.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")).items![1]!.text, "8102");
    assertStringIncludes((await clusterClient.call("CLUSTER", "NODES")).text, ` ${nodes[1]!.host}:18102`);
    assertEquals((await client.call("CONFIG", "GET", "tcp-keepalive")).items![1]!.text, "60");
    await nodes[2]!.succeed("backup all.rdb");
    nodes.forEach(checkLog);
    if (containers.root === undefined) return;
    const process = `/proc/${nodes[0]!.pid}`;
    assertStringIncludes(await Deno.readTextFile(`${process}/status`), `Uid:\t${NONROOT}\t${NONROOT}`);
    await assertRejects(() => Deno.lstat(`${process}/root/bin/sh`), Deno.errors.NotFound);
    await assertRejects(() => Deno.mkdir(`${process}/root/etc/dynomite/new`), Error, "Read-only");
  });
});

testWith([NAMESPACES], `${IN_IMAGE}: an IPv6-only StatefulSet shrinks, rolls out, crashes and grows`, async () => {
  await using containers = await Containers.create();
  await using network = await NamespaceCluster.create("IPv6");
  const start = (pod: Machine) => pod.start(containers.line()).ready();
  const { sysctls } = statefulSet.spec!.template.spec!.securityContext!;
  const install = (pod: Machine, changes = {}) =>
    containers.install(
      pod,
      { ...environmentOf(pod.name.split(".")[0]!, secrets), ...changes },
      Object.fromEntries(sysctls!.map(({ name, value }) => [name, value])),
    );
  let replicas = 5;
  let scaleRequests = 0;
  const { certificate: cert, key, authorities } = await (await TestAuthority.create()).issue([
    "kubernetes.default.svc",
  ]);
  await using _api = Deno.serve(
    { hostname: network.gateway, port: 443, cert, key, onListen() {} },
    ({ url, headers }) => {
      if (scaleRequests++ % 3 === 0) return new Response("", { status: 503 });
      const isRight = url.endsWith("/apis/apps/v1/namespaces/shop/statefulsets/dynomite-db/scale") &&
        headers.get("authorization") === "Bearer of-the-pod";
      return Response.json({ spec: { replicas } }, { status: isRight ? 200 : 403 });
    },
  );
  network.name("kubernetes.default.svc", network.gateway);
  const terminate = async (pod: Machine) => {
    await pod.succeed(containers.line(container.lifecycle!.preStop!.exec!.command!));
    assertEquals(await pod.stop(), 0);
    checkLog(pod);
  };
  await network.explain(async () => {
    const pods = await Promise.all(Array.from({ length: replicas }, async (_, i) => {
      const env = environmentOf(`dynomite-db-${i}`, secrets);
      // Earlier manifests announce no name. The rollout adds it.
      const pod = await install(await network.addMachine(env.DYNOMITE_CONF_HOST!), {
        DYNOMITE_CONF_ANNOUNCED_LISTEN: "",
      });
      await pod.shell(`d=/run/secrets/kubernetes.io/serviceaccount; mkdir -p $d; cd $d
        echo shop > namespace; echo of-the-pod > token; echo '${authorities}' > ca.crt`);
      await start(pod);
      return pod;
    }));
    for (const { containerPort: port } of container.ports!) {
      (await Deno.connect({ hostname: pods[0]!.host, port })).close();
    }
    await using load = new CheckedLoad(pods, "pw");
    await load.check(pods[4]!);

    replicas = 3;
    await Promise.all(pods.slice(3).map(terminate));
    await pods[0]!.reports(healthy(3));
    for (const pod of pods.slice(0, 3).reverse()) {
      await terminate(pod);
      await start(await install(pod));
    }
    await pods[0]!.reports(healthy(3));
    using client = await RespClient.connect(18102, 2, pods[0]!.host);
    await client.call("AUTH", "pw");
    const names = pods.slice(0, 3).map(({ name }) => `${name}.shop.svc`);
    assertEquals((await client.call("CLUSTER", "NODES")).text.match(/\S+(?=:18102)/g)!.sort(), names);
    const [master] = (await client.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")).items!;
    assertStringIncludes(master!.text, ".dynomite-db-nodes.shop.svc");

    await terminate(pods[0]!);
    if (isOnExt4OrXfs) {
      // The quorum needs the vote of the crashed container.
      await pods[1]!.stop("SIGKILL");
      await start(pods[1]!);
      await load.check(pods[1]!);
    }
    // The hook of a second pod waits until the first is back.
    const second = terminate(pods[1]!);
    const before = scaleRequests;
    await until("the hook waits", () => scaleRequests > before + 8);
    await start(pods[0]!);
    await second;
    await start(pods[1]!);
    await start(pods[3]!);
    await pods[0]!.reports(healthy(4));
    await load.check(pods[3]!);
  });
});

testWith([NAMESPACES, "taskset"], `${IN_IMAGE}: workers: auto keeps its workers on fewer cores`, async () => {
  await using containers = await Containers.create();
  await using network = await NamespaceCluster.create();
  const env: Record<string, string> = { ...environmentOf("dynomite-db-0", secrets), DYNOMITE_CONF_JOIN: "" };
  const pod = await network.addMachine(env.DYNOMITE_CONF_HOST!);
  const [, core] = /Cpus_allowed_list:\s+(\d+)/.exec(await Deno.readTextFile("/proc/self/status"))!;
  await network.explain(async () => {
    for (const [i, workers] of ["2", "auto"].entries()) {
      await containers.install(pod, { ...env, DYNOMITE_CONF_WORKERS: workers }, { "net.ipv4.tcp_keepalive_time": 300 });
      await pod.start(containers.line(), ["taskset", "-c", core!, ...pod.program]).ready();
      using client = await pod.connect("pw");
      for (const key of "abcdefgh") assertEquals((await client.call("INCR", key)).text, String(i + 1));
      assertEquals(await pod.stop(), 0);
      checkLog(pod);
    }
    assertStringIncludes(pod.output, "workers: auto keeps the 2 workers");
  });
});
