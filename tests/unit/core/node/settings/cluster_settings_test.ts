import { assertEquals } from "@std/assert";
import type { CredentialValues } from "../../../../../core/contracts/credential.ts";
import { type Configuration, digestOf } from "../../../../../core/contracts/precedence.ts";
import type { Setting } from "../../../../../core/contracts/setting.ts";
import { ClusterSettings, type StoredSettings } from "../../../../../core/node/settings/cluster_settings.ts";
import { noSink } from "../../../../../core/pipeline/reply.ts";
import { redisRequest } from "../../../../support/redis_request.ts";
import { settled } from "../../../../support/settled.ts";
import { FakeNode, FakePeer, START } from "./fake_node.ts";

class Scene {
  readonly node = new FakeNode();
  readonly settings: ClusterSettings;
  /** The parameters that were set, as `name=value`. The value "bad" is refused. */
  readonly applied: string[] = [];
  readonly calls: string[] = [];
  stored: StoredSettings = {};
  isDiskFull = false;

  /** With `stored`, the node has a node file. */
  constructor(configuration: Configuration = {}, credentials: CredentialValues = {}, stored?: StoredSettings) {
    const write = (stored: StoredSettings) => {
      if (this.isDiskFull) throw new Error("disk full");
      this.stored = stored;
    };
    this.settings = new ClusterSettings(this.node, {
      file: stored && { ...stored, inherited: {}, write },
      setParameter: (name, value, isRestored) => {
        this.applied.push(`${name}=${value}${isRestored ? " restored" : ""}`);
        return Promise.resolve(value === "bad" ? "refused" : undefined);
      },
      store: () => this.calls.push("store"),
      tellPeers: () => this.calls.push("tell"),
    });
    this.node.users.setPassword(this.node.auth.password = credentials.requirepass);
    this.settings.configure(configuration, credentials);
  }
  /** The node's `requirepass`, and the password of its default user. */
  get passwords(): (string | undefined)[] {
    return [this.node.auth.password, this.node.users.defaultPasswords];
  }
  set(name: string, value: string | null): void {
    this.settings.set([{ name, value }], "client");
  }
  /** Changes the default user, as ACL SETUSER does. */
  setUser(password: string): void {
    this.node.users.setPassword(password);
    this.settings.users.changed(["default"]);
  }
}
const own = (text: string): Configuration => ({ hz: { text, isOwn: true } });
function change(value: string | null, at: number, ...overridden: string[]): Setting {
  return { name: "hz", value, at, overrides: overridden.map(digestOf) };
}

Deno.test("ClusterSettings.set() applies, records, stores and spreads the changes", () => {
  const scene = new Scene({}, {}, {});
  const { settings, node } = scene;
  settings.set([], "client");
  const changes = [{ name: "c", value: "" }, { name: "a", value: "1", isApplied: true }, { name: "b", value: null }];
  settings.set(changes, "x".repeat(100));
  assertEquals([scene.applied, scene.calls, node.events], [["c="], ["store", "tell"], [
    'set c to "", set a to 1, reset b',
  ]]);
  assertEquals(
    scene.stored.settings?.map(({ name, at, by }) => [name, at, by?.length]),
    [..."abc"].map((name) => [name, START, 80]),
  );
  assertEquals(new Scene({}, {}, scene.stored).settings.valueOf("a"), "1");
});

Deno.test("ClusterSettings.set() follows a change from a faster clock", () => {
  const scene = new Scene();
  scene.settings.merge({ settings: [change("1", 9000)] });
  scene.set("hz", "2");
  assertEquals(scene.settings.changeOf("hz")?.at, 9001);
});

Deno.test("ClusterSettings.set() overrides the configured values of all nodes, and earlier ones until a reset", () => {
  const scene = new Scene(own("1"));
  const overridden = () => scene.settings.changeOf("hz")!.overrides;
  scene.node.others.push(new FakePeer({ up: false, report: { configured: { hz: digestOf("2") } } }));
  scene.set("hz", "5");
  scene.node.others.length = 0;
  scene.set("hz", null);
  assertEquals(overridden(), ["1", "2"].map(digestOf));
  scene.set("hz", "6");
  assertEquals(overridden(), [digestOf("1")]);
});

Deno.test("ClusterSettings.merge() applies a later change, unless the configuration was edited after it", () => {
  const cases: { name: string; known?: Setting; merged: Setting; applied?: string; isNews: boolean }[] = [
    { name: "made while the node runs", merged: change("5", START), applied: "hz=5", isNews: true },
    { name: "made before, over this value", merged: change("5", 1, "1"), applied: "hz=5 restored", isNews: true },
    { name: "made before, over another value", merged: change("5", 1, "2"), isNews: true },
    { name: "later", known: change("4", START), merged: change("5", START + 1), applied: "hz=5", isNews: true },
    { name: "earlier", known: change("4", START + 1), merged: change("5", START), isNews: false },
    { name: "the same", known: change("5", START), merged: change("5", START), isNews: false },
    { name: "the same, over more values", known: change("5", START), merged: change("5", START, "2"), isNews: true },
    {
      name: "the same, now over this value",
      known: change("5", 1),
      merged: change("5", 1, "1"),
      applied: "hz=5 restored",
      isNews: true,
    },
    { name: "a reset", known: change("4", START), merged: change(null, START + 1), isNews: true },
  ];
  for (const { name, known, merged, applied, isNews } of cases) {
    const scene = new Scene(own("1"));
    if (known !== undefined) scene.settings.merge({ settings: [known] });
    scene.applied.length = scene.calls.length = 0;
    scene.settings.merge({ settings: [merged] });
    assertEquals([scene.applied, scene.calls], [applied ? [applied] : [], isNews ? ["store", "tell"] : []], name);
  }
});

Deno.test("ClusterSettings.merge() takes at most 256 names", () => {
  const { settings } = new Scene();
  settings.merge({ settings: Array.from({ length: 257 }, (_, i) => ({ ...change(null, 1), name: `${i}` })) });
  assertEquals(settings.all.length, 256);
});

Deno.test("ClusterSettings prefers an option that a reload has edited, until the next change", () => {
  const cases: [string, (scene: Scene) => void, string | undefined][] = [
    ["another reload", ({ settings }) => settings.configure(own("2"), {}), undefined],
    [
      "more news of the same change",
      ({ settings }) => settings.merge({ settings: [change("5", START, "3")] }),
      undefined,
    ],
    ["the option is removed", ({ settings }) => settings.configure({ hz: { text: "0", isOwn: false } }, {}), "5"],
    ["a command", (scene) => scene.set("hz", "6"), "6"],
    ["a peer's change", ({ settings }) => settings.merge({ settings: [change("6", START + 1)] }), "6"],
  ];
  for (const [name, next, value] of cases) {
    const scene = new Scene(own("1"));
    const { settings } = scene;
    settings.merge({ settings: [change("5", START, "2")] });
    settings.configure(own("1"), {});
    assertEquals(settings.valueOf("hz"), "5");
    settings.configure(own("2"), {});
    assertEquals(settings.valueOf("hz"), undefined);
    next(scene);
    assertEquals(settings.valueOf("hz"), value, name);
  }
});

Deno.test("ClusterSettings.applyAll() restores the parameters, but no options or consistency levels", async () => {
  const stored = ["hz", "option", "read_consistency"].map((name) => ({ ...change("1", 1), name }));
  const { settings, applied, node } = new Scene({}, {}, {
    settings: [...stored, { ...change("bad", 1), name: "save" }],
  });
  settings.options = {
    apply: (name) => name === "option",
    parse: () => undefined,
    list: () => [],
    usePeers() {},
    summary: { values: {}, unsafe: [] },
  };
  settings.applyAll();
  await settled();
  assertEquals(applied, ["hz=1 restored", "save=bad restored"]);
  assertEquals(node.logger.lines, ["warn: the cluster's save can't be applied on this node: refused"]);
});

Deno.test("ClusterSettings logs a failure to write the node file, and still spreads the change", () => {
  const scene = new Scene({}, {}, {});
  scene.isDiskFull = true;
  scene.set("hz", "5");
  assertEquals([scene.node.logger.lines, scene.calls], [["error: failed to store the cluster's settings: disk full"], [
    "store",
    "tell",
  ]]);
});

Deno.test("ClusterSettings.reported has the changes, the node's own values as digests, and the backup's time", () => {
  const scene = new Scene({ ...own("1"), save: { text: "default", isOwn: false } });
  const { settings } = scene;
  assertEquals([settings.reported.settings, settings.reported.configured], [undefined, { hz: digestOf("1") }]);
  settings.merge({ settings: [change("5", 1)], backupAt: 77 });
  assertEquals([settings.reported.settings, settings.reported.backupAt], [[change("5", 1)], 77]);
});

Deno.test("ClusterSettings reaches the peers that are up and not legacy", () => {
  const { settings, node } = new Scene();
  node.others.push(new FakePeer(), new FakePeer({ up: false, report: {} }), new FakePeer({ legacy: true, report: {} }));
  for (const peer of settings.peers) peer.send(redisRequest("CONFIG", "GET", "hz"), noSink, 0, 0);
  assertEquals(node.others.map(({ received }) => received.length), [1, 0, 0]);
});

Deno.test("ClusterSettings without a node file takes the credentials of each reload", () => {
  const scene = new Scene({}, { requirepass: "a" });
  const { settings, node } = scene;
  settings.configure({}, { requirepass: "b", admin_token: "token" });
  assertEquals([scene.passwords, node.auth.adminToken, settings.sharesPassword], [["b", "b"], "token", false]);
  assertEquals(settings.users.changes, "", "the other nodes keep their passwords");
  scene.setUser("c");
  settings.configure({}, { requirepass: "b" });
  assertEquals(scene.passwords, ["b", "c"]);
  settings.configure({}, { requirepass: "d" });
  assertEquals([scene.passwords, settings.users.changes], [["d", "d"], "changed 5001 user default d\n"]);
});

Deno.test("ClusterSettings lets a change of the default user override only the passwords configured before it", () => {
  const origin = new Scene({}, { requirepass: "a" });
  origin.node.others.push(new FakePeer({ report: { configured: { requirepass: digestOf("b") } } }));
  origin.setUser("first");
  assertEquals(origin.calls, ["store", "tell", "store"]);
  origin.node.others.length = 0;
  origin.setUser("changed");
  for (const [configured, expected] of [["a", "changed"], ["b", "changed"], ["edited", "edited"]] as const) {
    for (const usersFirst of [true, false]) {
      const { settings, node } = new Scene({}, { requirepass: configured });
      const earlier = origin.settings.all.map((setting) => ({ ...setting, at: setting.at - 100 }));
      const steps = [
        () => settings.users.receive(origin.settings.users.changes.replace("5001", "4901")),
        () => settings.merge({ settings: earlier }),
      ];
      for (const step of usersFirst ? steps : steps.reverse()) step();
      assertEquals(node.users.defaultPasswords, expected, configured);
    }
  }
});

Deno.test("ClusterSettings with a node file shares, stores and restores the credentials", () => {
  const configured = { requirepass: "a", admin_token: "old" };
  const [origin, peer] = [new Scene({}, configured, {}), new Scene({}, configured, {})];
  assertEquals([origin.node.auth.adminToken, origin.stored.credentials?.seen.requirepass], ["old", [digestOf("a")]]);
  origin.settings.credentials!.change("admin_token", "new");
  assertEquals([origin.passwords, origin.calls, origin.settings.all], [["a", "a"], ["store", "tell"], []]);
  origin.settings.setPassword("b", "client");
  assertEquals([origin.node.events, origin.settings.users.changes], [
    ["changed the password"],
    "changed 5001 user default b\n",
  ]);
  peer.settings.merge(origin.settings.reported);
  for (const scene of [origin, peer, new Scene({}, configured, peer.stored)]) {
    assertEquals([scene.passwords, scene.node.auth.adminToken, scene.settings.sharesPassword], [
      ["b", "b"],
      "new",
      true,
    ]);
  }
});

Deno.test("ClusterSettings takes the later of the cluster's password and a change of the default user", () => {
  const scene = new Scene({}, { requirepass: "a" }, {});
  const { settings } = scene;
  settings.credentials!.change("requirepass", "b");
  settings.users.receive(`changed ${START - 1} user default earlier\n`);
  assertEquals(scene.passwords, ["b", "b"]);
  settings.users.receive(`changed ${START + 1} user default later\n`);
  assertEquals(scene.passwords, ["b", "later"]);
});

Deno.test("ClusterSettings of a static node stores and reports no password", () => {
  const { node } = new Scene();
  let stored: StoredSettings = {};
  const settings = new ClusterSettings(node, {
    file: { write: (next) => stored = next },
    setParameter: () => Promise.resolve(undefined),
    store() {},
    tellPeers() {},
  });
  settings.configure({}, { requirepass: "hush-1", admin_token: "hush-2" });
  settings.setPassword("hush-3", "client");
  assertEquals([node.auth.password, stored.settings?.length], ["hush-3", 1]);
  assertEquals(JSON.stringify([stored, settings.reported]).includes("hush"), false);
});
