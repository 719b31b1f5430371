import { assert, assertEquals, assertThrows } from "@std/assert";
import { describeFlags, FlagError, parseFlags } from "../../../../conf/cli/flags.ts";

function assertRejected(args: string[], message: string): void {
  const error = assertThrows(() => parseFlags(args), FlagError);
  assertEquals(error.message, message);
}

Deno.test("parseFlags() returns the defaults without arguments", () => {
  const flags = parseFlags([]);
  assertEquals([flags.verbosity, flags.confFile, flags.daemonize, flags.notices], [5, undefined, false, []]);
});

Deno.test("parseFlags() accepts every form of getopt", () => {
  for (
    const args of [["-v7"], ["-v", "7"], ["--verbosity=7"], ["--verbosity", "7"], ["--verb=7"], ["-tv7"], ["-tv", "7"]]
  ) {
    assertEquals(parseFlags(args).verbosity, 7);
  }
  const flags = parseFlags(["-dtcnode.yml", "-o", "-", "-p=x", "--"]);
  assertEquals([flags.daemonize, flags.testConf, flags.confFile, flags.output, flags.pidFile], [
    true,
    true,
    "node.yml",
    "-",
    "=x",
  ]);
});

Deno.test("parseFlags() accepts every flag of C Dynomite, short and long", () => {
  for (
    const [short, long] of [["-h", "--help"], ["-V", "--version"], ["-t", "--test-conf"], ["-d", "--daemonize"], [
      "-D",
      "--describe-stats",
    ], ["-g", "--gossip"]]
  ) {
    assertEquals(parseFlags([short!]), parseFlags([long!]));
  }
  for (
    const [short, long, value] of [
      ["-v", "--verbosity", "3"],
      ["-o", "--output", "f"],
      ["-c", "--conf-file", "f"],
      ["-p", "--pid-file", "f"],
      ["-s", "--stats-port", "80"],
      ["-a", "--stats-addr", "::"],
    ]
  ) {
    assertEquals(parseFlags([short!, value!]), parseFlags([`${long}=${value}`]));
  }
  assertEquals(parseFlags(["-?"]).help, true);
  assertEquals([parseFlags(["--help"]).helpOptions, parseFlags(["--help", "options"]).helpOptions], [false, true]);
});

Deno.test("parseFlags() reads log levels above 11 as 11", () => {
  assertEquals(parseFlags(["-v", "99"]).verbosity, 11);
  assertEquals(parseFlags(["-v0"]).verbosity, 0);
});

Deno.test("parseFlags() accepts flags without effect and reports them", () => {
  const { notices } = parseFlags(["-i", "500", "-m512", "-M", "200000", "-x", "1"]);
  assertEquals(notices.map((notice) => notice.split(" ")[0]), ["-i", "-m", "-M", "-x"]);
  assertRejected(["-m", "500"], 'option -m: expected a multiple of 16 from 512 to 512000, got "500"');
  assertRejected(["-m", "513"], 'option -m: expected a multiple of 16 from 512 to 512000, got "513"');
});

Deno.test("parseFlags() rejects invalid arguments with one line", () => {
  assertRejected(["-Z"], "invalid option -- 'Z'");
  assertRejected(["-v"], "option -v requires an integer from 0 to 11");
  assertRejected(["-v", "-1"], 'option -v: expected an integer from 0 to 11, got "-1"');
  assertRejected(["-c"], "option -c requires a file name");
  assertRejected(["-c", ""], 'option -c: expected a file name, got ""');
  assertRejected(["--confile", "x"], "unrecognized option '--confile'; did you mean --conf-file?");
  assertRejected(["--zzzzzz"], "unrecognized option '--zzzzzz'");
  assertRejected(["--stats"], "option '--stats' is ambiguous: --stats-port, --stats-addr, --stats-interval");
  assertRejected(["--help=yes"], 'option --help: expected no value, got "yes"');
  assertRejected(["node.yml"], 'unexpected argument "node.yml"; to use a configuration file, write -c node.yml');
  assertRejected(["-a", "a b"], 'option -a: expected a host name or IP address, got "a b"');
  assertRejected(["--", "x"], 'unexpected argument "x"');
});

Deno.test("describeFlags() omits internal flags", () => {
  const usages = describeFlags().map((flag) => flag.usage);
  assert(usages.includes("-v, --verbosity=N"));
  assert(!usages.some((usage) => usage.includes("daemon-child")));
  assertEquals(parseFlags(["--daemon-child"]).daemonChild, true);
});

Deno.test("parseFlags() reads the flags of --generate-cluster", () => {
  const flags = parseFlags([
    "--generate-cluster=dc1:3x2",
    "--output-dir",
    "here",
    "--hosts=10.0.0.{n}",
    "--tokens-per-node=4",
    "--set",
    "hash=md5",
    "--set=servers=embedded:/{n}=x.db",
  ]);
  assertEquals(flags.generateCluster, [{ name: "dc1", racks: 3, nodes: 2 }]);
  assertEquals([flags.outputDir, flags.hosts, flags.tokensPerNode], ["here", "10.0.0.{n}", 4]);
  assertEquals(flags.settings, [{ key: "hash", value: "md5" }, { key: "servers", value: "embedded:/{n}=x.db" }]);
  assertEquals(parseFlags(["--generate-tokens", "3"]).generateTokens, 3);
  assertEquals(parseFlags([]).settings, []);
});

Deno.test("parseFlags() rejects invalid flags for generated tokens and clusters", () => {
  assertRejected(
    ["--generate-tokens", "many"],
    'option --generate-tokens: expected an integer from 1 to 65536, got "many"',
  );
  assertRejected(
    ["--generate-tokens=0"],
    'option --generate-tokens: expected an integer from 1 to 65536, got "0"',
  );
  assertRejected(["--generate-tokens"], "option --generate-tokens requires an integer from 1 to 65536");
  assertRejected(
    ["--generate-cluster=a:1x1"],
    "option --generate-cluster requires --output-dir, the folder for its files",
  );
  assertRejected(["--hosts=a"], "option --hosts requires --generate-cluster");
  assertRejected(["--set=port=1"], "option --set: expected an option, got port; use --port");
  assertRejected(
    ["--generate-tokens=1", "--generate-cluster=a:1x1", "--output-dir=x"],
    "options --generate-tokens and --generate-cluster can't be combined",
  );
  assertRejected(
    ["--generate-cluster=a:1x1", "--output-dir=x", "--set", "hash"],
    'option --set: expected key=value, such as write_consistency=dc_quorum, got "hash"',
  );
});

Deno.test("parseFlags() keeps the abbreviations of the older flags unambiguous", () => {
  assertEquals(parseFlags(["--outp=f"]).output, "f");
  assertEquals(parseFlags(["--t"]).testConf, true);
  assertEquals(parseFlags(["--h"]).help, true);
  assertEquals(parseFlags(["--g"]).gossip, true);
  assertRejected(["--output-di=x"], "unrecognized option '--output-di'; did you mean --output-dir?");
});
