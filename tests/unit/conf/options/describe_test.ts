import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { describeConf } from "../../../../conf/options/describe.ts";
import { describeSample } from "../../../../conf/options/sample.ts";
import { describeOptionsMarkdown } from "../../../../conf/tools/docs/tables.ts";
import { describeBriefly, describeUsage } from "../../../../conf/cli/help.ts";
import { parseConf } from "../../../../conf/options/parse.ts";
import { samples } from "../../../../conf/tools/docs/samples.ts";
import { groups } from "../../../../conf/options/option.ts";
import { optionRows } from "../../../../conf/options/schema.ts";
import allOptionsText from "../../../../conf/all_options.yml" with { type: "text" };
import dynomiteText from "../../../../conf/dynomite.yml" with { type: "text" };
import embeddedText from "../../../../conf/embedded_durable.yml" with { type: "text" };
import memcachedText from "../../../../conf/memcached_single.yml" with { type: "text" };
import memcachedEmbeddedText from "../../../../conf/memcached_embedded.yml" with { type: "text" };
import redisText from "../../../../conf/redis_single.yml" with { type: "text" };
import threeRacksText from "../../../../conf/three_racks_quorum.yml" with { type: "text" };
import twoDatacentersText from "../../../../conf/two_datacenters.yml" with { type: "text" };
import twoRacksText from "../../../../conf/two_racks.yml" with { type: "text" };

Deno.test("the sample files have the current texts (deno task docs writes them)", () => {
  const files = {
    "all_options.yml": allOptionsText,
    "dynomite.yml": dynomiteText,
    "embedded_durable.yml": embeddedText,
    "redis_single.yml": redisText,
    "memcached_single.yml": memcachedText,
    "memcached_embedded.yml": memcachedEmbeddedText,
    "two_racks.yml": twoRacksText,
    "three_racks_quorum.yml": threeRacksText,
    "two_datacenters.yml": twoDatacentersText,
  };
  assertEquals(Object.keys(samples), Object.keys(files));
  for (const [name, text] of Object.entries(files)) {
    assertEquals(text, describeSample(samples[name]!));
    assertEquals(parseConf(text, name).notices, []);
  }
});

Deno.test("all_options.yml has every current option, with its default", () => {
  const defaults = allOptionsText.replaceAll(/^ {2}#([a-z_]+: )/gm, "  $1");
  for (const [, option] of optionRows) {
    assertEquals(new RegExp(`^  #?${option.key}:`, "m").test(allOptionsText), option.notice === undefined, option.key);
  }
  assertEquals(parseConf(defaults, "a").conf, parseConf(allOptionsText, "b").conf);
});

Deno.test("describeBriefly() fits a terminal", () => {
  const lines = describeBriefly().split("\n");
  // Above it are the version and an empty line, below it the prompt.
  assert(lines.length <= 21, `${lines.length} lines`);
  assertEquals(lines.filter((line) => line.length > 80), []);
});

Deno.test("describeUsage() and describeOptionsMarkdown() have every option", () => {
  const usage = describeUsage();
  const markdown = describeOptionsMarkdown();
  for (const [, option] of optionRows) {
    assertStringIncludes(usage, `\n  ${option.key} (`);
    assertStringIncludes(markdown, option.notice === undefined ? `| \`${option.key}\` |` : `\`${option.key}\``);
  }
  for (const group of groups) assertStringIncludes(usage, `\n${group}:\n`);
  assertEquals(usage.split("\n").filter((line) => line.startsWith("   ") && line.length > 100), []);
});

Deno.test("describeConf() returns the options by name, without secrets", () => {
  const text =
    "p: {listen: '[::1]:8102', servers: 'a:6379:1', tokens: [1, 2], requirepass: hunter2, datastore_password: hunter3}";
  const settings = describeConf(parseConf(text, "test.yml").conf);
  const valueOf = (name: string) => settings.find((setting) => setting.name === name)?.value;
  assertEquals(valueOf("listen"), "[::1]:8102");
  assertEquals(valueOf("tokens"), "1,2");
  assertEquals(valueOf("max_request_bytes"), "64mb");
  assertEquals(valueOf("read_consistency"), "dc_quorum");
  assertEquals(valueOf("hash_tag"), "");
  assert(!JSON.stringify(settings).includes("hunter"));
});
