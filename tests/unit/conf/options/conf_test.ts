import { assertEquals, assertMatch } from "@std/assert";
import source from "../../../../conf/options/conf.ts" with { type: "text" };
import { docOf } from "../../../../conf/options/option.ts";
import { optionRows, options } from "../../../../conf/options/schema.ts";

Deno.test("conf.ts has a field for each current option of schema.ts, with the option's name in its comment", () => {
  const written = [...source.matchAll(/\* `(\w+)`: .*?\*\/\s*readonly (\w+):/gs)].map(([, key, field]) => [field, key]);
  const current = optionRows.filter(([, { notice }]) => notice === undefined).map(([field, { key }]) => [field, key]);
  assertEquals(written.toSorted(), current.toSorted());
});

Deno.test("docOf() returns the comment of an option as one line, without its name and the comment's marks", () => {
  assertEquals(docOf(options.tlsKeyFile), "Private key of tls_cert_file in PEM format, without a passphrase.");
  assertEquals(docOf(options.reconKeyFile), "No effect, as in C Dynomite.");
  for (const [, option] of optionRows) assertMatch(docOf(option), /^[A-Z][^*\n]+\.$/, option.key);
});
