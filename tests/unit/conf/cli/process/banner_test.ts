import { assertEquals } from "@std/assert";
import { parseConf } from "../../../../../conf/options/parse.ts";
import { startBanner } from "../../../../../conf/cli/process/banner.ts";
import { formatAddress } from "../../../../../core/system/transport.ts";

function bannerOf(listen: string, ...more: string[]): string[] {
  const text = `p:\n  listen: ${listen}\n  servers: ${more[0] ?? "embedded"}\n${
    more.slice(1).map((line) => `  ${line}\n`).join("")
  }`;
  const { conf } = parseConf(text, "test.yml");
  const listenTls = conf.listenTls && formatAddress(conf.listenTls);
  const bound = {
    listen,
    listenTls,
    cluster: undefined,
    clusterTls: undefined,
    dynListen: undefined,
    stats: "0.0.0.0:22222",
  };
  return startBanner("1.2.3", "test.yml", conf, bound, 0).split("\n");
}

Deno.test("startBanner() shows the addresses and how to connect", () => {
  assertEquals(bannerOf("127.0.0.1:8102"), [
    "dynomite 1.2.3 is ready, configured by test.yml",
    "  clients  127.0.0.1:8102    try: redis-cli -p 8102",
    "  stats    http://127.0.0.1:22222/ui",
    "  data     embedded engine, in memory, empty",
    "",
  ]);
});

Deno.test("startBanner() shows a command that works on this machine", () => {
  const command = (listen: string, ...more: string[]) => bannerOf(listen, ...more)[1]!.split("try: ")[1];
  assertEquals(command("0.0.0.0:8102"), "redis-cli -p 8102");
  assertEquals(command("10.0.0.7:8102"), "redis-cli -h 10.0.0.7 -p 8102");
  assertEquals(command("'[::]:8102'"), "redis-cli -h ::1 -p 8102");
  assertEquals(command("/run/d.sock"), "redis-cli -s /run/d.sock");
  assertEquals(command("127.0.0.1:1", "a:11211:1", "data_store: 1"), "nc 127.0.0.1 1");
});

Deno.test("startBanner() shows which ports use TLS", () => {
  const files = ["tls_cert_file: a.pem", "tls_key_file: b.pem"];
  assertEquals(bannerOf("127.0.0.1:8102", "embedded", "listen_tls: 127.0.0.1:8103", "stats_tls: true", ...files), [
    "dynomite 1.2.3 is ready, configured by test.yml",
    "  clients  127.0.0.1:8102    try: redis-cli -p 8102",
    "  clients  127.0.0.1:8103, with TLS",
    "  stats    https://127.0.0.1:22222/ui",
    "  data     embedded engine, in memory, empty",
    "",
  ]);
});
