import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import { SharedUsers } from "../../../../../core/node/settings/users.ts";
import { Failure, FailureKind, Reply } from "../../../../../core/pipeline/reply.ts";
import { RecordingSink } from "../../../../support/recording_sink.ts";
import { FakeAclFile, FakeNode, FakePeer, START } from "./fake_node.ts";

function create(passwordChangedAt = 0) {
  const node = new FakeNode();
  const file = node.options.aclFile = new FakeAclFile();
  const peer = new FakePeer();
  node.others.push(peer);
  const calls: string[] = [];
  const shared = new SharedUsers(node, {
    passwordChangedAt: () => passwordChangedAt,
    onDefaultChanged: (at) => calls.push(`default changed at ${at}`),
    agreedTime: () => undefined,
    onApplied: () => calls.push("applied"),
    store: () => calls.push("store"),
  });
  return { node, file, peer, calls, shared, users: node.users, lines: node.logger.lines };
}

Deno.test("SharedUsers.changed() stores all changes, and tells the peers the new ones", () => {
  const { file, peer, calls, shared, users } = create();
  users.replace("ann", "user ann on");
  shared.changed(["ann"]);
  shared.changed(["ben"]);
  assertEquals(peer.received, ["users: changed 5000 user ann on\n", "users: deleted 5001 ben\n"]);
  assertEquals([file.changes, calls], ["changed 5000 user ann on\ndeleted 5001 ben\n", ["store", "store"]]);
});

Deno.test("SharedUsers orders a change of the default user after the cluster's password", () => {
  const { calls, shared } = create(9000);
  shared.changed(["default"]);
  assertEquals([calls, shared.defaultChangedAt], [["default changed at 9001", "store"], 9001]);
});

Deno.test("SharedUsers spreads ACL LOAD and ACL SAVE", () => {
  const { file, peer, shared, users } = create();
  users.replace("ann", "user ann on");
  shared.loaded();
  shared.saved();
  const text = "loaded 5000\nfile user ann on\n";
  assertEquals([peer.received, file.changes], [[`users: ${text}`, "save users: "], text]);
  assertEquals([shared.timeOfDefault, shared.defaultChangedAt], [0, START]);
});

Deno.test("SharedUsers.whenKnown() answers when each peer that is up has answered or failed", () => {
  const { node, peer, shared } = create();
  const [sink, failing] = [new RecordingSink(), new FakePeer()];
  node.others.push(failing, new FakePeer({ up: false }), new FakePeer({ legacy: true }));
  shared.changed(["ann"]);
  shared.whenKnown(sink, 1);
  peer.sinks[0]!.onReply(0, new Reply());
  assertEquals(sink.calls, []);
  failing.sinks[0]!.onFailure(0, new Failure(FailureKind.Timeout, "Peer", "timeout"));
  shared.whenKnown(sink, 2);
  assertEquals(sink.calls, ["1: ", "2: "]);
});

Deno.test("SharedUsers.compare() sends the changes to a peer that is up and has different ones", () => {
  const { node, shared } = create();
  shared.changed(["ann"]);
  const cases: [string, FakePeer, boolean][] = [
    ["different", new FakePeer({ report: { users: "" } }), true],
    ["equal", new FakePeer({ report: { users: shared.digest } }), false],
    ["without a report", new FakePeer({ report: undefined }), false],
    ["down", new FakePeer({ report: { users: "" }, up: false }), false],
  ];
  for (const [name, peer, isSent] of cases) {
    shared.compare(peer);
    assertEquals(peer.received, isSent ? ["users: deleted 5000 ann\n"] : [], name);
  }
  node.auth = { users: undefined, password: undefined };
  const peer = new FakePeer({ report: { users: "" } });
  shared.compare(peer);
  assertEquals([peer.received, shared.receive("deleted 9000 ben\n")], [[], []], "a protocol without users");
});

Deno.test("SharedUsers.receive() applies, stores and logs new changes, once", () => {
  const { file, calls, shared, users, lines } = create();
  users.replace("eve", "user eve on");
  const text = "changed 1 user ann invalid\nchanged 2 user ben on\ndeleted 3 eve\n";
  assertEquals([shared.receive(text), shared.receive(text)], [["ann", "ben", "eve"], []]);
  assertEquals([users.lines, file.changes, calls], [["user ben on"], text, ["store", "applied"]]);
  assertEquals(lines, [
    "error: user ann was changed at another node, but can't be changed here: an invalid rule",
    "notice: another node has changed users: ann, ben, eve",
  ]);
});

Deno.test("SharedUsers.receive() loads this node's ACL file, or else the peer's, and keeps later changes", () => {
  const cases = [
    { name: "its own", own: "user own on", loaded: "user own on" },
    { name: "none", loaded: "user theirs on" },
    { name: "invalid", own: "user own invalid", loaded: "user theirs on", problem: "an invalid rule" },
    { name: "unreadable", own: "", isBroken: true, loaded: "user theirs on", problem: "disk failure" },
  ];
  for (const { name, own, isBroken = false, loaded, problem } of cases) {
    const { node, file, shared, users, lines } = create();
    shared.receive("changed 1 user eve on\nchanged 9 user ann on\n");
    if (own === undefined) delete node.options.aclFile;
    else Object.assign(file, { users: own, isBroken });
    assertEquals(
      [shared.receive("loaded 5\nfile user theirs on\n"), users.lines],
      [["ann"], ["user ann on", loaded]],
      name,
    );
    const errors = problem
      ? [`error: the ACL file can't be loaded, so the users of another node are used: ${problem}`]
      : [];
    assertEquals(lines.filter((line) => line.startsWith("error")), errors, name);
  }
});

Deno.test("SharedUsers.restore() applies the stored changes, and says that they override the ACL file", () => {
  for (const changes of [undefined, "", "changed 1 user ann on\n"]) {
    const { file, calls, shared, users, lines } = create();
    file.changes = changes;
    shared.restore();
    assertEquals(
      [users.lines, calls, lines.length],
      changes ? [["user ann on"], ["applied"], 1] : [[], ["applied"], 0],
    );
    if (changes) assertMatch(lines[0]!, /^notice: users ann were changed by clients/);
  }
});

Deno.test("SharedUsers.restore() refuses a damaged file", () => {
  const { file, shared } = create();
  file.changes = "deleted 1 ann\ndamaged\n";
  assertThrows(() => shared.restore(), Error, "line 2: expected a change of a user");
});

Deno.test("SharedUsers.usePassword() yields to a change of the default user", () => {
  const { shared, users } = create();
  shared.usePassword("a");
  assertEquals(users.defaultPasswords, "a");
  shared.receive("changed 1 user default b\n");
  shared.usePassword("c");
  assertEquals(users.defaultPasswords, "b");
});

Deno.test("SharedUsers.save() writes the ACL file, or logs why it can't", () => {
  const { file, shared, users, lines } = create();
  users.replace("ann", "user ann on");
  shared.save();
  file.isBroken = true;
  shared.save();
  assertEquals([file.users, lines], ["user ann on\n", ["error: the ACL file can't be written: disk failure"]]);
});

Deno.test("SharedUsers warns once for each period in which it can't store changes", () => {
  const { file, shared, lines } = create();
  const warnings = [true, true, false, true].map((isBroken) => {
    file.isBroken = isBroken;
    shared.changed(["ann"]);
    return lines.length;
  });
  assertEquals(warnings, [1, 1, 1, 2]);
});

Deno.test("SharedUsers.droppable lacks the users that the ACL file may have", () => {
  const { shared, users, file } = create();
  users.replace("read", "user read on");
  shared.restore();
  users.replace("saved", "user saved on");
  shared.save();
  const names = ["other", "read", "saved"];
  for (const name of names) users.replace(name, undefined);
  shared.changed(names);
  assertEquals(shared.droppable, ["other"]);
  shared.drop(shared.droppable, shared.latest, false);
  assertEquals(file.changes, "deleted 5001 read\ndeleted 5002 saved\n");
});

Deno.test("SharedUsers.dropIfShared() waits for each peer's digest, and keeps what its ACL file may have", () => {
  const { shared, peer } = create();
  shared.changed(["filed", "other"]);
  const both = shared.changes;
  const outdated = [{ users: "another", filedDeletions: [] }, { users: shared.digest }];
  for (const report of outdated) {
    peer.report = report;
    shared.dropIfShared();
    assertEquals(shared.changes, both);
  }
  peer.report = { users: shared.digest, filedDeletions: ["filed"] };
  shared.dropIfShared();
  assertEquals(shared.changes, "dropped 5001\ndeleted 5000 filed\n");
});
