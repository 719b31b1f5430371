/**
 * What worked with a release works unchanged. fixtures/releases.json has what each one offered, and the programs below use
 * mod.ts as they did; `deno task check` checks their types. Their data files are opened by sqlite_file_test.ts and
 * replica_file_test.ts.
 */
import { assert, assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { describeFlags } from "../../conf/cli/flags.ts";
import { findOption, optionRows } from "../../conf/options/schema.ts";
import * as dynomite from "../../mod.ts";
import releases from "../fixtures/releases.json" with { type: "json" };
import { freePort, until } from "../support/program.ts";
import { parseMetrics } from "../support/prometheus_text.ts";
import { PREVIOUS_RELEASE } from "../support/releases.ts";
import { RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode } from "../support/test_node.ts";

function pathsOf(value: object, prefix = ""): string[] {
  return Object.entries(value).flatMap(([name, field]) =>
    field?.constructor === Object ? pathsOf(field, `${prefix}${name}.`) : [`${prefix}${name}`]
  );
}

const missing = (names: string, present: readonly string[]) =>
  names.split(" ").filter((name) => !present.includes(name));

for (const [commit, release] of Object.entries(releases)) {
  Deno.test(`the options, flags and configurations of ${commit} are accepted`, () => {
    assertEquals(release.options.split(" ").filter((key) => findOption(key) === undefined), []);
    const flags = describeFlags().flatMap(({ usage }) => /--([\w-]+)/.exec(usage)?.[1] ?? []);
    // The program passes these to itself.
    assertEquals(missing(release.flags, [...flags, "daemon-child", "stop-with-stdin"]), []);
    for (const [name, text] of Object.entries(release.samples)) dynomite.parseConf(text, name);
  });

  Deno.test(`the stats port has the paths, metrics and fields of ${commit}`, async () => {
    const seed = { name: "127.0.0.1", host: "127.0.0.1", port: freePort(), rack: "b", datacenter: "dc", tokens: [0] };
    await using node = await startEmbeddedNode({ rack: "a", datacenter: "dc", dynSeeds: [seed] });
    const get = async (path: string) => await (await fetch(`${node.statsUrl}${path}`)).text();
    assertEquals(missing(release.paths, (await get("/help")).split("\n")), []);
    const series = [...parseMetrics(await get("/metrics")).values()].flatMap(({ samples }) => samples)
      .map(({ name, labels }) => `${name}{${Object.keys(labels).sort()}}`);
    assertEquals(missing(release.series, series), []);
    assertEquals(missing(release.info, pathsOf(JSON.parse(await get("/info")))), []);
    assert((await get("/read_repairs")).startsWith("Read Repairs: DISABLED\r\n"));
  });
}

Deno.test("exactly the options that the previous release lacks are marked, so that it can read the node file", () => {
  const known = releases[PREVIOUS_RELEASE].options.split(" ");
  assertEquals(optionRows.filter(([, { key, isLater = false }]) => isLater === known.includes(key)), []);
});

const anyPort = { kind: "tcp", host: "127.0.0.1", port: 0 } as const;
const CONF = "dyn_o_mite: { listen: '127.0.0.1:8102', servers: embedded, trace_sample_every: 1 }";
const processInfo = {
  pid: 4711,
  platform: "linux x86_64",
  hostname: "host",
  runtime: "deno",
  heapLimitBytes: 2 ** 31,
  memory: () => ({ rssBytes: 1, peakRssBytes: 1, heapBytes: 1, externalBytes: 0 }),
  cpu: () => ({ userSeconds: 0, systemSeconds: 0 }),
};

/** Starts a node with `overrides` that note in `seen` what they get. */
async function checkProgram(
  conf: dynomite.Conf,
  overrides: dynomite.Overrides,
  seen: readonly string[],
): Promise<void> {
  const ports = { listen: anyPort, dynListen: anyPort, statsListen: anyPort };
  await using node: dynomite.RunningNode = await dynomite.startNode({ ...conf, ...ports }, overrides);
  using client = await RespClient.connect(Number(node.addresses.listen.split(":")[1]));
  assertStringIncludes((await client.call("INFO", "server")).text, "process_id:4711");
  assertEquals((await client.call("SET", "city", "Lisbon")).text, "OK");
  const event = new Promise<dynomite.NodeEvent>((resolve) => node.subscribe(resolve));
  node.setState("STANDBY" satisfies dynomite.NodeState);
  assertEquals((await event).type, "state");
  const expected = ["seeds", "trace SET", "hop engine", "state changed from NORMAL to STANDBY"];
  await until("all parts were used", () => expected.every((text) => seen.includes(text)));
}

Deno.test("a program that follows the manual of 0.7.0 runs", async () => {
  const seen: string[] = [];
  const { conf }: dynomite.ParsedConf = dynomite.parseConf(CONF, "node.yml");
  const notice = (text: string, fields?: dynomite.LogFields) => void seen.push(dynomite.formatMessage(text, fields));
  await checkProgram(conf, {
    logger: { ...dynomite.silentLogger, notice },
    processInfo: { ...processInfo, runId: "0".repeat(40) },
    seeds: { name: "own", getSeeds: () => Promise.resolve([]).finally(() => seen.push("seeds")) },
    tracer: {
      records: true,
      start({ command }) {
        seen.push(`trace ${command}`);
        return { startHop: ({ kind }) => ({ end: () => void seen.push(`hop ${kind}`) }), end() {} };
      },
    },
  }, seen);
});

Deno.test("RunningNode.setState() sets a state, and throws for one that an operator can't set", async () => {
  await using node = await startEmbeddedNode();
  node.running.setState("STANDBY");
  assertStringIncludes(await (await fetch(`${node.statsUrl}/state/get_state`)).text(), "STANDBY");
  assertThrows(() => node.running.setState("DOWN"), Error, "can't be set by an operator");
});
