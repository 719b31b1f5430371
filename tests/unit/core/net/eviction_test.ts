import { assertEquals } from "@std/assert";
import { Budget } from "../../../../core/net/budget.ts";
import { BufferPool } from "../../../../core/net/buffer_pool.ts";
import { Eviction } from "../../../../core/net/eviction.ts";
import { TestConnection } from "../../../support/test_connection.ts";

const MB = 1024 ** 2;

function setUp() {
  const budget = new Budget(100, new BufferPool(100, () => 0));
  const eviction = new Eviction();
  const connections: TestConnection[] = [];
  eviction.ports.push([], connections);
  const connect = (bytes: number, stuckMs = 0) => {
    budget.charge(bytes);
    const connection = new TestConnection(budget, bytes, stuckMs);
    connections.push(connection);
    return connection;
  };
  const closed = () => connections.map(({ reasons }) => reasons.length);
  return { budget, eviction, connections, connect, closed };
}

Deno.test("Eviction.closeUnread() closes stuck connections first, and only as many as needed", () => {
  const { budget, eviction, connect, closed } = setUp();
  connect(900);
  for (const bytes of [10, 300, 200]) connect(bytes, 1);
  const limit = 1000;
  eviction.closeUnread([budget], () => budget.usedBytes - limit);
  assertEquals([closed(), eviction.count], [[0, 0, 1, 1], 2]);
});

Deno.test("Eviction.closeUnread() lets connections that read exceed the budget by 64 MB", () => {
  const { budget, eviction, connect, closed } = setUp();
  for (const megabytes of [30, 34]) connect(megabytes * MB);
  const missing = () => budget.usedBytes;
  eviction.closeUnread([budget], missing);
  assertEquals(closed(), [0, 0]);
  connect(1);
  eviction.closeUnread([budget], missing);
  assertEquals(closed(), [0, 1, 0]);
});

Deno.test("Eviction.closeStuck() waits less for each further connection, and recovers", () => {
  const { budget, eviction, connect, closed } = setUp();
  const close = () => eviction.closeStuck([budget], () => budget.usedBytes === 0);
  connect(100, 999);
  close();
  assertEquals(closed(), [0]);
  connect(200, 1000);
  close();
  assertEquals(closed(), [1, 1], "999 ms are enough for the second one");
  for (let i = 0; i < 100; i++) eviction.sweep(i * 250, 1000, []);
  connect(100, 999);
  close();
  assertEquals(closed(), [1, 1, 0]);
});

Deno.test("Eviction.sweep() closes the connection that holds the most after the patience", () => {
  const { budget, eviction, connect, closed } = setUp();
  for (const bytes of [30, 120, 110]) connect(bytes);
  for (const now of [1000, 1499]) eviction.sweep(now, 500, [budget]);
  assertEquals(closed(), [0, 0, 0]);
  eviction.sweep(1500, 500, [budget]);
  assertEquals(closed(), [0, 1, 0]);
  eviction.sweep(999, 500, [budget]);
  assertEquals(closed(), [0, 1, 0], "the next one has the whole patience");
  eviction.sweep(2000, 500, [budget]);
  assertEquals([closed(), eviction.count], [[0, 1, 1], 2]);
});

Deno.test("Eviction.sweep() spares connections that make progress, and new ones", () => {
  const { budget, eviction, connect, closed } = setUp();
  const quick = connect(1000);
  const slow = connect(400);
  eviction.sweep(0, 500, [budget]);
  const late = connect(500);
  quick.transferredBytes += 250;
  slow.transferredBytes += 99;
  eviction.sweep(500, 500, [budget]);
  assertEquals(closed(), [0, 1, 0]);
  quick.transferredBytes += 249;
  late.transferredBytes += 1000;
  eviction.sweep(1000, 500, [budget]);
  assertEquals(closed(), [1, 1, 0]);
});

Deno.test("Eviction.sweep() restarts the patience when nothing waited in between", () => {
  const { budget, eviction, connect, closed } = setUp();
  connect(150);
  eviction.sweep(0, 500, [budget]);
  eviction.sweep(400, 500, []);
  for (const now of [450, 800]) eviction.sweep(now, 500, [budget]);
  assertEquals(closed(), [0]);
});
