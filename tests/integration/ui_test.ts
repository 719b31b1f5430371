/**
 * The dashboard in a real browser: with a cluster of processes, one of which is killed, and with simulated stats ports
 * that are unreachable, require a token, or return hostile names.
 */
import { assert, assertEquals, assertLessOrEqual, assertMatch, assertStringIncludes } from "@std/assert";
import type { Page } from "playwright-core";
import { describeLink } from "../../core/admin/cluster.ts";
import { noticesOfRules } from "../../core/admin/home_notices.ts";
import { describeRules } from "../../core/admin/regions.ts";
import { accessibilityFindings } from "../support/accessibility.ts";
import { BROWSER, Browser, type WatchedPage } from "../support/browser.ts";
import { startConfiguredCluster } from "../support/cluster/configured.ts";
import { NamespaceCluster } from "../support/cluster/namespaces.ts";
import { homeRule, regionView } from "../support/home_rules.ts";
import { freePort, Program, runProgram, until } from "../support/program.ts";
import { RespClient } from "../support/resp_client.ts";
import { LOOPBACK_ADDRESSES, NAMESPACES, testWith } from "../support/real_servers.ts";
import { startEmbeddedNode } from "../support/test_node.ts";
import { fixture, racksOf } from "../support/ui_fixtures.ts";
import { UiServer } from "../support/ui_server.ts";

const LIMIT_MS = 60_000;
const QUARTER = 2 ** 30;

/** The states of the nodes in the table, in order. */
function states(page: Page): Promise<string[]> {
  return page.locator("#nodes-body tr").evaluateAll((rows) =>
    rows.map((row) => (row as unknown as { children: { dataset: { state: string } }[] }).children[1]!.dataset.state)
  );
}

async function text(page: Page, selector: string): Promise<string> {
  return await page.locator(selector).first().textContent() ?? "";
}

/** The target, the state and the figures of the first link. */
function datacenterRow(page: Page): Promise<string[]> {
  return page.locator(".links li").first().locator(".target, .chip, .figures > *").allTextContents();
}
function idleLink(name: string, limit: string, conflicts: number): string[] {
  const backlog = `backlog 0 writes, 0 B of ${limit}`;
  return [`to ${name}`, "connected", "lag 0.0 s", backlog, "0 unsettled keys", `${conflicts} conflicts`];
}
function untilRow(page: Page, expected: readonly string[]): Promise<void> {
  return until("the row is shown", async () => (await datacenterRow(page)).join() === expected.join())
    .catch(async () => assertEquals(await datacenterRow(page), expected));
}

function untilText(page: Page, selector: string, part: string): Promise<void> {
  return until(`${selector} has "${part}"`, async () => (await text(page, selector)).includes(part), LIMIT_MS);
}

/** Checks that the page had no errors, and sent no request to another host. */
function assertQuiet({ errors, foreign }: WatchedPage): void {
  assertEquals(errors, []);
  assertEquals(foreign, []);
}

testWith(
  [BROWSER, LOOPBACK_ADDRESSES],
  "/ui shows that a node goes down and comes back, without a reload",
  async () => {
    await using cluster = await startConfiguredCluster(
      ["rack1", "rack2", "rack3"].flatMap((rack) => [0, 2 * QUARTER].map((token) => ({ rack, tokens: [token] }))),
    );
    await using browser = await Browser.start();
    const { host, statsPort } = cluster.node(0);
    const watched = await browser.open(`http://${host}:${statsPort}/ui`);
    const { page } = watched;
    await untilText(page, "#health-value", "6 of 6 up");
    assertEquals((await states(page)).length, 6);
    assertEquals(await page.locator(".ring .arc").count(), 6);
    await untilText(page, "#live", "Live");

    // A reload would remove this.
    await page.evaluate("document.body.dataset.mark = 'kept'");
    using client = await cluster.node(0).connect();
    const use = async () => {
      await client.call("SET", "user:1001", "x");
      await client.call("GET", "user:1001");
    };
    const busy = async () => {
      for (let i = 0; i < 50; i++) await use();
      return Number((await text(page, "#requests-value")).replaceAll(",", "")) > 0;
    };
    await until("the page shows requests", busy, LIMIT_MS);

    // The same owners as in /owner.
    await page.getByLabel("Find a key’s replicas").fill("user:1001");
    await page.getByRole("button", { name: "Find" }).click();
    await page.locator(".owners li").first().waitFor();
    const owner = await (await fetch(`http://${host}:${statsPort}/owner?key=user:1001`)).json();
    const shown = await page.locator(".owners li strong").allTextContents();
    assertEquals(shown, owner.owners.map(({ name }: { name: string }) => name));
    assertStringIncludes(await text(page, "#owner-result"), String(owner.token));
    assertEquals(await page.locator(".ring .arc.owner").count(), 3);
    assertEquals(await page.locator(".key-line").count(), 1);
    assertEquals(await accessibilityFindings(page), []);
    assertQuiet(watched);

    using elsewhere = await cluster.node(5).connect();
    await elsewhere.pipeline([["FLUSHALL"], ["SET", "report", new Uint8Array(50_000)]]);
    await untilText(page, "#events-body", "received FLUSHALL (by 127.");
    assertMatch((await page.locator("#cluster-latency .mark[data-type=flush]").getAttribute("title"))!, /FLUSHALL/);
    await page.getByRole("button", { name: "Scan all keys" }).click();
    await untilText(page, "#big-body", "report");

    const victim = cluster.nodes.findIndex(({ host }) => host === shown[1]);
    await cluster.node(victim).crash();
    const down = async () => {
      await use();
      return (await states(page))[victim] === "DOWN";
    };
    await until("the page shows it down", down, LIMIT_MS);
    await untilText(page, "#health-value", "5 of 6 up");
    await untilText(page, "#health-note", "2 of 3 replicas");
    await untilText(page, "#health-title", "degraded");
    await untilText(page, "#slow-missing", cluster.node(victim).host);
    await untilText(page, "#announcer", `${cluster.node(victim).host} in rack2 is DOWN`);
    await untilText(page, ".ring .arc.bad .arc-text", "DOWN");
    // The result of the search is updated too.
    await untilText(page, ".owners li:nth-child(2) .chip", "DOWN");
    assertEquals(await accessibilityFindings(page), []);

    await cluster.node(victim).startFromFile();
    const up = async () => {
      await use();
      return (await states(page))[victim] === "NORMAL";
    };
    await until("the page shows it up", up, LIMIT_MS);
    await untilText(page, "#health-value", "6 of 6 up");
    assertEquals(await page.evaluate("document.body.dataset.mark"), "kept");
    assertQuiet(watched);
  },
);

testWith([BROWSER], "/ui says what fails for clients, and why, and has the history of the node", async () => {
  const made = fixture(racksOf("dc1:3x1"), { states: { "10.0.2.1": "DOWN", "10.0.3.1": "DOWN" } });
  const reason = "write needs 2 of 3 racks, 1 can serve: rack2 (10.0.2.1:8101) is down";
  made.topology = {
    ...made.topology,
    client_problems: [{ what: "writes", all_keys: true, reason, remedy: "Start 10.0.2.1:8101." }],
    notices: [{ about: "members", name: null, state: "left", problem: false, text: "A has left", remedy: "Stop it." }],
    other_datacenters: [{ name: "dc2", state: "connected", writes: null, lag_ms: null, text: "dc2 is connected" }],
  };
  await using server = new UiServer(made);
  await using browser = await Browser.start();
  const watched = await browser.open(server.address);
  const { page } = watched;
  await untilText(page, ".outage", `Writes fail: ${reason}. Start 10.0.2.1:8101.`);
  await untilText(page, "#health-title", "failing");
  for (const line of ["A has left. Stop it.", "dc2 is connected"]) await untilText(page, "#notices", line);
  await untilText(page, "#requests-value", "4,321");
  await untilText(page, "#requests-note", "9,8");
  assertEquals(await accessibilityFindings(page), []);
  server.fixture = fixture(racksOf("dc1:3x1"));
  await page.locator(".outage").waitFor({ state: "hidden" });
  assertQuiet(watched);
});

testWith(
  [BROWSER, LOOPBACK_ADDRESSES],
  "/ui, top and the log say that a datacenter can't be reached, and how many writes wait for it",
  async () => {
    await using cluster = await startConfiguredCluster([
      { rack: "rack1", tokens: [0] },
      { rack: "rack2", tokens: [0] },
      { datacenter: "dc2", rack: "rack1", tokens: [0] },
    ]);
    await using browser = await Browser.start();
    const { host, statsPort, process: program } = cluster.node(0);
    const watched = await browser.open(`http://${host}:${statsPort}/ui`);
    const { page } = watched;
    await untilText(page, "#health-value", "3 of 3 up");
    const isOrdered = async () => JSON.parse((await cluster.node(0).fetch("/topology")).body).placements !== null;
    await until("replicas share logs", isOrdered, LIMIT_MS);

    const other = cluster.node(2);
    other.kill("SIGSTOP");
    using client = await cluster.node(0).connect();
    const begunAt = Date.now();
    await client.pipeline(Array.from({ length: 1200 }, (_, i) => ["SET", `key${i}`, "x".repeat(1024)]));
    const writtenAt = Date.now();
    await untilText(page, "#notices", "dc2 can't be reached; 1,200 writes wait (");
    await untilText(page, ".links .chip", "unreachable");
    // The figures can be several seconds old.
    const minimum = (Date.now() - writtenAt) / 1000;
    const secondsIn = (lag: string) => parseFloat(lag.slice("lag ".length));
    await until("the lag has grown", async () => secondsIn((await datacenterRow(page))[2]!) >= minimum);
    const [name, state, lag, backlog, ...conflicts] = await datacenterRow(page);
    assertEquals([name, state, conflicts], ["to dc2", "unreachable", ["0 unsettled keys", "0 conflicts"]]);
    assertLessOrEqual(secondsIn(lag!), (Date.now() - begunAt) / 1000 + 0.1);
    assertMatch(backlog!, /^backlog 1,200 writes, 1\.[23]\d? MB of \d+ [MG]B$/);
    await untilText(page, "#health-note", "dc2 can’t be reached");
    assertEquals(await states(page), ["NORMAL", "NORMAL", "DOWN"]);
    assertEquals(await accessibilityFindings(page), []);
    const { stdout } = await runProgram(["top", `${host}:${statsPort}`, "--once", "-i", "0.1"], ".");
    assertMatch(stdout, /^dc2 can't be reached; 1,200 writes wait \(/m);
    assertMatch(stdout, /DOWN +dc2 can't be reached .* unknown$/m);

    other.kill("SIGCONT");
    await untilText(page, "#notices", "dc2 is reachable again after ");
    await untilRow(page, idleLink("dc2", backlog!.split(" of ")[1]!, 0));
    await untilText(page, "#health-value", "3 of 3 up");
    assertQuiet(watched);
    program.kill("SIGTERM");
    const lines = (await program.ended()).stderr.split("\n").filter((line) => line.includes("dc2"));
    // The nodes started one after the other, which the first lines tell.
    const since = lines.slice(lines.findIndex((line) => line.includes("can't be reached")));
    // The exchange can still be running when the second line is logged.
    const masked = since.map((line) => line.replace(/^\[.*?\] /, "").replace(/[\d.,]+ (s\b|of )/g, "N $1"));
    assertEquals(masked, [
      "warn: dc2 can't be reached; 1,200 writes wait (N s)",
      "notice: dc2 is reachable again after N s; N of 1,200 writes exchanged",
      "notice: dc1 and dc2 are in sync again",
    ]);
  },
);

testWith([BROWSER, NAMESPACES], "/ui shows the backlog's limit, and the conflicts that a cut has caused", async () => {
  await using network = await NamespaceCluster.create();
  const [eu, us] = [await network.addMachine("eu.example"), await network.addMachine("us.example")];
  for (const [node, name] of [[eu, "eu"], [us, "us"]] as const) {
    await node.start(
      `--host ${node.name} --datacenter ${name} --join eu.example --data node.db --secret 0123456789abcdef ` +
        "--insecure --token open-sesame --stats-addr 0.0.0.0 --set backlog_size=100mb --set merge=--all",
    ).ready();
  }
  await using browser = await Browser.start();
  const { page } = await browser.open(`http://${eu.statsAddress}/ui`);
  await page.getByLabel("admin_token or password").fill("open-sesame");
  await page.keyboard.press("Enter");
  await untilRow(page, idleLink("us", "100 MB", 0));
  const heal = await network.cut([eu], [us]);
  for (const node of [us, eu]) {
    using client = await node.connect();
    await client.pipeline(Array.from({ length: 7 }, (_, i) => ["RPUSH", `list${i}`, "x".repeat(100 * 1024)]));
  }
  await untilText(page, ".links .chip", "unreachable");
  // A push has its element twice: in the command, and by name.
  await untilText(page, ".links", "1.37 MB of 100 MB");
  await heal();
  await untilRow(page, idleLink("us", "100 MB", 7));
});

testWith([BROWSER], "/ui begins with the datacenters and the rules, also on a phone", async () => {
  await using server = new UiServer(fixture(racksOf("eu:3x1")));
  await using browser = await Browser.start();
  const watched = await browser.open(server.address, { width: 390, height: 844 });
  const { page } = watched;
  await untilText(page, "#health-value", "3 of 3 up");
  assertEquals(await page.locator("#regions-card, #rules-card, #key-database").filter({ visible: true }).count(), 0);

  const made = server.fixture = fixture(racksOf("us:3x1,eu:3x1,ap:1x1"));
  const [names, prefix] = [["us", "eu", "ap"], `<img/src=x>${"x".repeat(240)}`];
  const unsent = { writes: 1200, ms: 300, bytes: 2048, bytesMax: 2 ** 30 };
  const regions = names.map((name) => ({
    ...{ name, self: name === "us", state: "up", nodes: 3, nodes_up: 3, round_trip_ms: 61 },
    links: names.filter((to) => to !== name).map((name) =>
      describeLink({ name, unsent, settling: undefined }, undefined)
    ),
  }));
  const rules = [homeRule(`prefix ${prefix}`, "eu"), homeRule("all", "us", { successors: ["eu", "ap"] })];
  made.topology = { ...made.topology, regions, rules: describeRules(rules, regionView("us")) };
  await untilText(page, "#rules-body", prefix);
  assertEquals(await page.locator(".region h3").allTextContents(), names);
  assertEquals(await datacenterRow(page), ["to eu", "connected", "lag 0.3 s", "backlog 1,200 writes, 2 KB of 1 GB"]);
  const cells = await page.locator("#rules-body tr:last-child > *").allTextContents();
  assertEquals(cells, ["all other keys", "us", "eu, ap", "up"]);
  assertLessOrEqual((await page.locator("#regions-card").boundingBox())!.y, 200);

  const { owner } = made;
  made.owner = (key) => ({ ...owner(key), where: "Requests run in eu." });
  await page.getByLabel("Find a key’s replicas").fill("k");
  await page.keyboard.press("Enter");
  await untilText(page, "#owner-result > :first-child", "Requests run in eu.");
  // Nothing in the ring changes, and the answer is still renewed.
  const view = regionView("us", { eu: "no-quorum" });
  made.owner = (key) => ({ ...owner(key), read_problem: "no quorum", write_problem: "no quorum", remedy: "Start it." });
  made.topology = { ...made.topology, rules: describeRules(rules, view), notices: noticesOfRules(rules, view) };
  await untilText(page, "#owner-result", "Requests fail: no quorum.Start it.");
  await untilText(page, "#rules-body .summary", "reads and writes fail: eu has no quorum");
  await untilText(page, ".outage", prefix);
  const hidden = "((frame) => frame.scrollWidth - frame.clientWidth)(document.querySelector('#rules-card .scroll'))";
  assertEquals([await page.evaluate(hidden), await page.evaluate("document.documentElement.scrollWidth")], [0, 390]);
  assertEquals(await page.locator("main img, #notices img").count(), 0);
  assertEquals(await accessibilityFindings(page), []);
  assertQuiet(watched);
});

testWith([BROWSER], "/ui counts machines, and has the verdict of dynomite status", async () => {
  const made = fixture(racksOf("dc1:1x2"), { replicas: { "10.0.1.2": { lag_entries: 1, lag_ms: 300 } } });
  const workers = made.topology.datacenters[0]!.racks[0]!.nodes;
  workers.forEach((node, i) => Object.assign(node, { name: "a", host: "a", port: 8101 + i, worker: i + 1 }));
  await using server = new UiServer(made);
  await using browser = await Browser.start();
  const { page } = await browser.open(server.address);
  await page.locator("#health-tile[data-tone=good]").waitFor();
  for (const place of ["#health-value", ".ring-status"]) await untilText(page, place, "1 of 1 up");
  assertMatch(await text(page, "#nodes-body"), /^a \(2 workers\).*100.*%.*1 entry/);
  assertEquals(await page.locator("#nodes-body tr").count(), 1);
  made.topology = { ...made.topology, copies: 3 };
  await page.locator("#health-tile[data-tone=busy]").waitFor();
  await untilText(page, "#notices", "dc1 has 1 of 3 copies. Add 2 nodes with --join.");
});

testWith([BROWSER], "/ui has a banner for a datastore that can't serve", async () => {
  const made = fixture(racksOf("dc1:3x1"), { states: { "10.0.2.1": "UNAVAILABLE" } });
  const text = "the datastore of 10.0.2.1:8101 (dc1/rack2) can't serve reads and writes: Storage: LOADING";
  const notice = { about: "datastore", name: "10.0.2.1:8101", state: "UNAVAILABLE", problem: true, text };
  made.topology = { ...made.topology, notices: [notice] };
  await using server = new UiServer(made);
  await using browser = await Browser.start();
  const { page } = await browser.open(server.address);
  await untilText(page, "#notices .banner", `The ${text.slice(4)}`);
  assertEquals(await accessibilityFindings(page), []);
  server.fixture = fixture(racksOf("dc1:3x1"));
  await page.locator("#notices").waitFor({ state: "hidden" });
});

testWith([BROWSER], "/ui says that the node is not responding, and continues when it is back", async () => {
  const first = new UiServer(fixture(racksOf("dc1:3x1")));
  await using browser = await Browser.start();
  const { page } = await browser.open(first.address);
  await untilText(page, "#live", "Live");
  await first[Symbol.asyncDispose]();
  await page.locator("#banner").waitFor({ state: "visible" });
  await untilText(page, "#live", "Disconnected");
  await untilText(page, "#banner", `127.0.0.1:${first.port} is not responding`);
  // The last data stays visible.
  assertEquals((await states(page)).length, 3);
  assertEquals(await accessibilityFindings(page), []);
  await using _second = new UiServer(fixture(racksOf("dc1:3x1"), { states: { "10.0.3.1": "STANDBY" } }), first.port);
  await page.locator("#banner").waitFor({ state: "hidden" });
  await untilText(page, "#live", "Live");
  await untilText(page, "#health-value", "2 of 3 up");
});

testWith([BROWSER], "/ui shows what replicas lack, with ordered replication only", async () => {
  await using server = new UiServer(fixture(racksOf("dc1:3x1")));
  await using browser = await Browser.start();
  const watched = await browser.open(server.address, { dark: true });
  const { page } = watched;
  await untilText(page, "#health-value", "3 of 3 up");
  const column = page.getByRole("columnheader", { name: "Missing" });
  assertEquals(await column.isVisible(), false);
  const behind = { keys_copied: 100, keys_left: 300 };
  server.fixture = fixture(racksOf("dc1:3x1"), { replicas: { "10.0.3.1": behind } });
  await untilText(page, "#health-note", "1 node is missing writes");
  assertEquals(await column.isVisible(), true);
  assertEquals(await page.locator("#nodes-body td.of-logs:not(.number)").allTextContents(), [
    "nothing",
    "nothing",
    "300 keys",
  ]);
  assertEquals(await accessibilityFindings(page), []);
  assertQuiet(watched);
});

testWith([BROWSER], "/ui asks for the admin_token, stores it for the tab, and sends it as a header", async () => {
  await using server = new UiServer(fixture(racksOf("dc1:3x1")));
  server.token = "open-sesame";
  await using browser = await Browser.start();
  const { page } = await browser.open(server.address);
  const field = page.getByLabel("admin_token or password");
  await field.waitFor();
  assertEquals(await accessibilityFindings(page), []);
  await field.fill("open-sesame\u200b");
  await page.keyboard.press("Enter");
  await untilText(page, "#token-reason", "That login was refused");
  await field.fill("open-sesame");
  await page.keyboard.press("Enter");
  await untilText(page, "#health-value", "3 of 3 up");
  await page.locator("#token-panel").waitFor({ state: "hidden" });
  assertEquals(page.url(), server.address);
  assertEquals(await page.evaluate("JSON.stringify(localStorage).includes('sesame') || document.cookie"), "");
  await page.reload();
  await untilText(page, "#health-value", "3 of 3 up");
});

testWith(
  [BROWSER],
  "/ui of a node with an admin_token loads without it, and shows the ring after it was entered",
  async () => {
    await using cluster = await startConfiguredCluster([{ rack: "rack1", tokens: [0] }], ["admin_token: open-sesame"]);
    await using browser = await Browser.start();
    const { host, statsPort } = cluster.node(0);
    const { page, foreign } = await browser.open(`http://${host}:${statsPort}/ui`);
    await untilText(page, "#token-reason", "admin_token");
    await untilText(page, "#topology-problem", "Requires a login");
    await page.getByLabel("admin_token or password").fill("open-sesame");
    await page.keyboard.press("Enter");
    await untilText(page, "#health-value", "1 of 1 up");
    assertEquals(foreign, []);
  },
);

testWith(
  [BROWSER],
  "/ui sends no requests while its tab is hidden, and resumes at once",
  async () => {
    await using server = new UiServer(fixture(racksOf("dc1:1x1")));
    await using browser = await Browser.start();
    const { page } = await browser.open("about:blank");
    await page.clock.install();
    await page.goto(server.address);
    let underWay = 0;
    page.on("request", () => void underWay++);
    page.on("requestfinished", () => void underWay--);
    page.on("requestfailed", () => void underWay--);
    await page.goto(server.address);
    const requests = () => server.requests.get("/info") ?? 0;
    await until("it sent a request", () => requests() > 0, LIMIT_MS);
    await untilText(page, "#live", "Live");
    const hide = (hidden: boolean) =>
      page.evaluate(`Object.defineProperty(document, "hidden", { value: ${hidden}, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"))`);
    await hide(true);
    await untilText(page, "#live", "Paused");
    const before = requests();
    // Ten minutes on the simulated clock of the page.
    await page.clock.runFor(600_000);
    assertEquals(requests(), before);
    await hide(false);
    await until("it sent a request again", () => requests() > before, LIMIT_MS);
  },
);

testWith([BROWSER], "/ui shows no hot key of which it has only a few samples", async () => {
  const made = fixture(racksOf("dc1:1x1"));
  made.hotkeys = { ...made.hotkeys, sampled_requests: 5 };
  await using server = new UiServer(made);
  await using browser = await Browser.start();
  const { page } = await browser.open(server.address);
  await untilText(page, "#hot-note", "No key stands out in 5 sampled requests");
  assertEquals(await page.locator("#hot-body tr").count(), 0);
});

testWith(
  [BROWSER],
  "/ui counts the keys, tells odd names apart, and finds the hot one among few requests",
  async () => {
    await using node = await startEmbeddedNode({ hotkeysSampleEvery: 1 });
    using client = await RespClient.connect(node.port);
    const keys = ["a", "a ", "", "a\u200b", Uint8Array.of(255), Uint8Array.of(254), "x".repeat(2000), "x".repeat(2001)];
    await client.pipeline([["MSET", ...keys.flatMap((key) => [key, "v"])], ["GET", "a"], ["GET", "a"], [
      "GET",
      "missing",
    ]]);
    await using browser = await Browser.start();
    const { page } = await browser.open(`${node.statsUrl}/ui`);
    await page.setViewportSize({ width: 360, height: 740 });
    await untilText(page, "#nodes-note", "8 keys in localdc");
    await untilText(page, "#hot-body td", "a");
    await page.getByRole("button", { name: "Scan all keys" }).click();
    await untilText(page, "#big-note", "8 keys, finished");
    const names = await page.locator("#big-body td:first-child").allTextContents();
    assertEquals(names.map((name) => name.replace(/x+/, "x")).sort(), [
      ...['""', '"a "', '"a\\u{200b}"', "a", "base64: /g==", "base64: /w=="],
      ...["x… (2,000 bytes)", "x… (2,001 bytes)"],
    ]);
    assertLessOrEqual(await page.evaluate("document.documentElement.scrollWidth"), 360);
    assertMatch((await client.call("INFO", "stats")).text, /^keyspace_hits:2\r$/m);
  },
);

testWith([BROWSER], "/ui shows hostile names and keys as plain text", async () => {
  const hostile = `<img src=x onerror="document.title='broken in'"><script>document.title='broken in'</script>"'&`;
  const made = fixture(racksOf("dc1:2x1"), {
    nameOf: (rack) => `${rack}${hostile}`,
    states: { [`1${hostile}`]: "DOWN" },
  });
  made.slowlog = [{ ...made.slowlog[0]!, command: ["SET", hostile], client_name: hostile }];
  made.hotkeys = { ...made.hotkeys, keys: [{ ...made.hotkeys.keys[0]!, key: hostile }] };
  made.clients = [{ ...made.clients[0]!, client: hostile }];
  made.peers = made.peers.map((peer) => ({ ...peer, last_error: hostile }));
  await using server = new UiServer(made);
  await using browser = await Browser.start();
  const watched = await browser.open(server.address);
  const { page } = watched;
  await untilText(page, "#hot-body", hostile);
  await untilText(page, "#slow-body", hostile);
  await untilText(page, "#usage-body", hostile);
  await untilText(page, "#nodes-body", hostile);
  await untilText(page, "#announcer", "1 node not serving");
  await page.getByLabel("Find a key’s replicas").fill(hostile);
  await page.keyboard.press("Enter");
  await untilText(page, "#owner-result code", hostile);
  assertEquals(await page.locator("main img, main script").count(), 0);
  assert(!(await page.title()).startsWith("broken"), await page.title());
  assertEquals(await accessibilityFindings(page), []);
  assertQuiet(watched);
});

testWith([BROWSER], "/ui can be used by keyboard, remembers the theme, and is accessible in both themes", async () => {
  await using server = new UiServer(fixture(racksOf("dc1:3x2,dc2:3x2"), { states: { "10.0.2.2": "DOWN" } }));
  await using browser = await Browser.start();
  const watched = await browser.open(server.address);
  const { page } = watched;
  await untilText(page, "#health-value", "11 of 12 up");
  await page.keyboard.press("Tab");
  assertEquals(await page.evaluate("document.activeElement.textContent"), "Skip to content");
  // Filter and select a node.
  await page.getByLabel("Only nodes with problems").check();
  await until("one is left", async () => (await states(page)).join() === "DOWN", LIMIT_MS);
  await page.getByRole("button", { name: "10.0.2.2" }).press("Enter");
  assertEquals(await page.locator(".arc.selected.bad").count(), 1);
  assertEquals(await page.getByRole("button", { name: "10.0.2.2" }).getAttribute("aria-pressed"), "true");
  await untilText(page, "#ring-selected", "DOWN");
  assertStringIncludes(await text(page, "#ring-selected"), "10.0.2.2");
  await page.getByLabel("Only nodes with problems").uncheck();
  assertEquals(await accessibilityFindings(page), []);
  const ground = () => page.evaluate("getComputedStyle(document.body).backgroundColor");
  const light = await ground();
  await page.getByRole("button", { name: "Dark theme" }).press("Enter");
  assert(await ground() !== light);
  await page.reload();
  await untilText(page, "#health-value", "11 of 12 up");
  await page.getByRole("button", { name: "Light theme" }).waitFor();
  assert(await ground() !== light);
  assertEquals(await accessibilityFindings(page), []);
  assertQuiet(watched);
});

testWith(
  [BROWSER],
  "/ui fits a phone, shows hundreds of nodes, and says what an older node doesn't support",
  async () => {
    await using server = new UiServer(fixture(racksOf("dc1:3x100"), { states: { "10.0.2.7": "DOWN" } }));
    server.missing.add("/hotkeys").add("/history");
    await using browser = await Browser.start();
    const { page } = await browser.open(server.address, { width: 390, height: 844, dark: true });
    await untilText(page, "#health-value", "299 of 300 up");
    assertEquals((await states(page)).length, 300);
    for (const line of ["#hot-problem", "#history-problem"]) await untilText(page, line, "Not supported");
    assert(Number(await page.evaluate("document.documentElement.scrollWidth")) <= 390);
    await page.getByLabel("Filter by name, rack or state").fill("rack2 down");
    await page.getByLabel("Filter by name, rack or state").fill("10.0.2.7");
    await untilText(page, "#nodes-shown", "1 of 300 nodes");
    assertEquals(await accessibilityFindings(page), []);
  },
);

testWith([BROWSER, LOOPBACK_ADDRESSES], "/ui shows moving keys, events and a full node, also on a phone", async () => {
  await using stack = new AsyncDisposableStack();
  const [port, statsPort, peerPort] = [freePort(), freePort(), freePort()];
  const start = async (host: string) => {
    const line = `--host ${host}:${peerPort} --port ${port} -s ${statsPort} --join 127.0.0.1:${peerPort} --copies 1 ` +
      "--servers embedded --secret 0123456789abcdef --set redis_cluster=false --set copy_rate=1mb";
    stack.use(await Program.start(line.split(" "), "."));
  };
  await start("127.0.0.1");
  using client = await RespClient.connect(port);
  const fill = (count: number) =>
    client.pipeline(Array.from({ length: count }, (_, i) => ["SET", i, new Uint8Array(20_000)]));
  await fill(1500);
  await using browser = await Browser.start();
  const watched = await browser.open(`http://127.0.0.1:${statsPort}/ui`, { width: 390, height: 844 });
  const { page } = watched;
  await Promise.all([start("127.0.0.2"), untilText(page, ".ring .move", "of the keys move to 127.0.0.2")]);
  assertMatch(await text(page, ".ring .move"), /^50/);
  await untilText(page, "#events-body", `127.0.0.2:${peerPort} joined dc1/rack1`);
  assertMatch(await text(page, "#cluster-throughput .legend-value"), /\d/);

  await client.call("CONFIG", "SET", "maxmemory", "1mb");
  await fill(20);
  await untilText(page, "#notices", `127.0.0.2:${peerPort}: its memory is full`);
  assertMatch(
    (await runProgram(["top", "--once", `127.0.0.1:${statsPort}`], ".")).stdout,
    /its memory is full[^]*% of 1.00 MB/,
  );
  const hidden = "((frame) => frame.scrollHeight - frame.clientHeight)(document.querySelector('#nodes-card .scroll'))";
  assertEquals([await page.evaluate(hidden), await page.evaluate("document.documentElement.scrollWidth")], [0, 390]);
  assertEquals(await accessibilityFindings(page), []);
  assertQuiet(watched);
});

/** The tables that are wider than their frames, with the number of hidden pixels. */
function cutTables(page: Page): Promise<unknown> {
  return page.evaluate(`[...document.querySelectorAll(".scroll")].filter((one) => one.scrollWidth > one.clientWidth)
    .map((one) => one.ariaLabel + ": " + (one.scrollWidth - one.clientWidth))`);
}

testWith([BROWSER], "/ui cuts off no column at 1,440 pixels, even with long names", async () => {
  const nameOf = (rack: number) => `dynomite-db-${rack}.dynomite-db-nodes.production.svc.cluster.local`;
  const copying = { keys_copied: 12_300, keys_left: 37_700, keys_per_second: 200, bytes_per_second: 40e6 };
  await using browser = await Browser.start();
  for (const options of [{}, { replicas: { [nameOf(1)]: copying } }]) {
    const made = fixture(racksOf("europe_west_1:3x1"), { ...options, nameOf, states: { [nameOf(2)]: "UNAVAILABLE" } });
    made.slowlog = made.slowlog.map((entry) => ({ ...entry, client_name: nameOf(0), node: `${nameOf(0)}:8101` }));
    await using server = new UiServer(made);
    const { page } = await browser.open(server.address, { width: 1440, height: 900 });
    for (const body of ["#nodes-body", "#slow-body"]) await untilText(page, body, "dynomite-db-0");
    assertEquals(await cutTables(page), []);
    await page.close();
  }
});

testWith(
  [BROWSER, LOOPBACK_ADDRESSES],
  "/ui shows a cache's hits and evictions, which aren't slow commands",
  async () => {
    await using stack = new AsyncDisposableStack();
    const [port, statsPort, peerPort] = [freePort(), freePort(), freePort()];
    for (const host of ["127.0.0.1", "127.0.0.2"]) {
      const line =
        `--host ${host}:${peerPort} --port ${port} -s ${statsPort} --join 127.0.0.1:${peerPort} --copies 2 ` +
        "--servers embedded --secret 0123456789abcdef --set redis_cluster=false --set slowlog_log_slower_than=1 " +
        "--set data_store_maxmemory=2mb --set data_store_maxmemory_policy=allkeys-lru";
      stack.use(await Program.start(line.split(" "), "."));
    }
    await using browser = await Browser.start();
    const watched = await browser.open(`http://127.0.0.1:${statsPort}/ui`, { width: 1440, height: 900 });
    const { page } = watched;
    await page.locator("#health-tile[data-tone=good]").waitFor();
    await untilText(page, "#capacity-body", "127.0.0.2");
    using client = await RespClient.connect(port);
    await client.pipeline(Array.from({ length: 500 }, (_, i) => ["SET", i, new Uint8Array(10_000)]));
    await client.call("SET", "hot", 1);
    await client.pipeline(["hot", "hot", "hot", "missing"].map((key) => ["GET", key]));
    await untilText(page, "#hits-value", "75 %");
    await until(
      "evictions are shown",
      async () => /^[\d.]*[1-9].* evictions per second/.test(await text(page, "#hits-note")),
    );
    assertStringIncludes(await text(page, "#capacity-body"), "75 %");
    const slow = await (await fetch(`http://127.0.0.1:${statsPort}/slowlog`)).text();
    assertEquals(slow.match(/"DEL"/g)?.length ?? 0, 0);
    assertEquals(await cutTables(page), []);
    assertQuiet(watched);
  },
);
