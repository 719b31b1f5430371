import { assertEquals } from "@std/assert";
import readme from "../../../../docs/start/configuration.md" with { type: "text" };
import { defaultConf } from "../../../../conf/options/mod.ts";
import { liveKeys, planReload } from "../../../../conf/options/reload.ts";

Deno.test("planReload() keeps options that can't change, or not from these values", () => {
  const current = { ...defaultConf(), tlsCertFile: "a.pem" };
  const seed = { name: "a", host: "a", port: 1, rack: "r", datacenter: "dc", tokens: [0] };
  const next = { ...current, tlsCertFile: "b.pem", tlsCaFile: "ca.pem", timeoutMs: 0, dynSeeds: [seed], rack: "x" };
  const { conf, applied, needsRestart } = planReload(current, next);
  assertEquals([applied, needsRestart], [["tls_cert_file"], ["rack", "timeout", "tls_ca_file", "dyn_seeds"]]);
  assertEquals(conf, { ...current, tlsCertFile: "b.pem" });
});

Deno.test("the manual names each option that a reload changes", () => {
  const section = readme.split("## Reload")[1]!.split("\n#")[0]!;
  assertEquals(liveKeys.filter((key) => !section.includes(`\`${key}\``)), []);
});
