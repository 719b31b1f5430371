import { assertEquals, assertRejects } from "@std/assert";
import { JoinedListener } from "../../../../core/net/joined_listener.ts";
import type { Connection, Listener } from "../../../../core/system/transport.ts";

/** A listener whose connections the test makes. */
class ManualListener implements Listener {
  readonly address = { kind: "tcp", host: "127.0.0.1", port: 1 } as const;
  readonly closed: string[] = [];
  #next: PromiseWithResolvers<Connection> | undefined;

  accept(): Promise<Connection> {
    return (this.#next = Promise.withResolvers()).promise;
  }
  connect(remote: string): void {
    this.#next!.resolve({ remote, close: () => void this.closed.push(remote) } as Connection);
  }
  close(): void {
    this.#next?.reject(new Error("closed"));
  }
}

Deno.test("JoinedListener.accept() returns each of the connections that arrive at the same time", async () => {
  const [plain, tls] = [new ManualListener(), new ManualListener()];
  const joined = new JoinedListener([plain, tls]);
  const first = joined.accept();
  plain.connect("a");
  tls.connect("b");
  assertEquals([(await first).remote, (await joined.accept()).remote], ["a", "b"]);
  const third = joined.accept();
  joined.close();
  await assertRejects(() => third, Error, "closed");
});

Deno.test("JoinedListener.close() closes a connection that wasn't accepted", async () => {
  const [plain, tls] = [new ManualListener(), new ManualListener()];
  const joined = new JoinedListener([plain, tls]);
  const first = joined.accept();
  plain.connect("a");
  tls.connect("b");
  await first;
  joined.close();
  await Promise.resolve();
  assertEquals([plain.closed, tls.closed], [[], ["b"]]);
});
