import { assertEquals } from "@std/assert";
import { CLIENTS_MAX, ClientUsage, type CountedConnection, OTHERS } from "../../../../core/stats/client_usage.ts";

function connection(name: string, userName?: string): CountedConnection {
  const usage = { requests: 1, received_bytes: 14, sent_bytes: 7, errors: 0, slow_requests: 0 };
  return { remote: "[::1]:5000", session: { name, userName }, usage, counted: undefined };
}

Deno.test("ClientUsage.list() tells clients by name, user or address, and counts each request once", () => {
  const expected = { name: ["shop", "ann", "[::1]"], user: ["ann", "[::1]"], address: ["[::1]"] } as const;
  for (const identity of ["name", "user", "address"] as const) {
    const usage = new ClientUsage({ now: () => 0 });
    usage.identity = identity;
    const connections = [connection("shop", "ann"), connection("", "ann"), connection("")];
    usage.list(connections);
    const list = usage.list(connections);
    assertEquals(list.map(({ client }) => client), [...expected[identity]]);
    assertEquals(list.reduce((sum, { requests }) => sum + requests, 0), 3);
  }
});

Deno.test("ClientUsage.count() adds further clients to the others, until one is idle", () => {
  let now = 0;
  const usage = new ClientUsage({ now: () => now });
  for (let i = 0; i < CLIENTS_MAX + 50; i++) usage.count(connection(`client ${i}`));
  now = 3_600_000;
  assertEquals(usage.count(connection("new")).client, "new");
  const [first, ...rest] = usage.list([]);
  assertEquals([first!.client, first!.requests, rest.length], [OTHERS, 51, CLIENTS_MAX]);
});

Deno.test("ClientUsage.waitMs() allows the requests of a second at once, and then the rate", () => {
  let now = 0;
  const usage = new ClientUsage({ now: () => now });
  usage.rateLimit = 4;
  const waits = (name: string, count: number) => Array.from({ length: count }, () => usage.waitMs(connection(name)));
  assertEquals([waits("a", 6), waits("b", 1)], [[0, 0, 0, 0, 250, 250], [0]]);
  now = 500;
  assertEquals(waits("a", 3), [0, 0, 250]);
});
