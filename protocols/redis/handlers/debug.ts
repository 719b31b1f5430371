/**
 * DEBUG, for tests: the subcommands that make sense for this engine. Clients may use it only if the option
 * `enable_debug_command` allows it.
 */
import { decode } from "../../../core/lib/bytes.ts";
import { ownValue } from "../../../core/lib/own_value.ts";
import { CommandError, wrongSubcommand } from "../../../core/storage/embedded/command_error.ts";
import { Digest, digestAll, digestValue } from "../rdb/digest.ts";
import { dumpFound, FOOTER_BYTES } from "../rdb/payload.ts";
import { isResp3, RespWriter } from "../wire/encode.ts";
import { findExistingKey } from "./arguments.ts";
import type { Call, Handler } from "./call.ts";
import { debugHyperLogLog, testHyperLogLog } from "./hyperloglog.ts";
import { writeData } from "./reply_data.ts";

/** DEBUG PROTOCOL replies with an example of a data type. */
const examples: Readonly<Record<string, (out: Call["out"]) => void>> = {
  string: (out) => out.bulkText("Hello World"),
  integer: (out) => out.integer(12345),
  double: (out) => out.double(3.141),
  bignum: (out) => out.bigNumber("1234567999999999999999999999999999999"),
  null: (out) => out.nil(),
  array: (out) => writeData(out, [0, 1, 2]),
  set: (out) => {
    out.set(3);
    for (let i = 0; i < 3; i++) out.integer(i);
  },
  map: (out) => {
    out.map(3);
    for (let i = 0; i < 3; i++) {
      out.integer(i);
      out.boolean(i === 1);
    }
  },
  attrib: (out) => {
    if (out instanceof RespWriter && isResp3(out.replyFormat)) {
      out.out.ascii("|1\r\n");
      out.bulkText("key-popularity");
      writeData(out, ["key:123", 90]);
    }
    out.bulkText("Some real reply following the attribute");
  },
  verbatim: (out) => out.verbatim("This is a verbatim\nstring"),
  true: (out) => out.boolean(true),
  false: (out) => out.boolean(false),
};

function describe(call: Call): void {
  const { dataset, out } = call;
  const { keyspace, encodings } = dataset;
  const id = findExistingKey(call, 2);
  const encoding = encodings.nameOf(id, keyspace.type || 1, keyspace.count);
  // Without the type and the footer.
  const length = dumpFound(dataset).length - 1 - FOOTER_BYTES;
  out.status(`Value at:0x${id.toString(16)} refcount:1 encoding:${encoding} serializedlength:${length}`);
}

/** The argument count, handler and help text of each subcommand. */
const subcommands: Readonly<Record<string, readonly [argCount: number, run: Handler, help: string]>> = {
  help: [0, ({ out }) => {
    const all = Object.entries(subcommands);
    out.array(1 + all.length);
    out.status("DEBUG <subcommand> [<arg> ...]. Subcommands are:");
    for (const [name, [, , help]] of all) out.status(`${name.toUpperCase()} ${help}`);
  }, "- this text"],
  object: [1, (call) => call.dataset.expiry.ignoreDuring(() => describe(call)), "<key> - describes the value of a key"],
  digest: [0, ({ engine, out }) => out.status(String(digestAll(engine.datasets))), "- a hash of all data"],
  "digest-value": [Infinity, (call) => {
    call.out.array(call.argCount - 2);
    for (let i = 2; i < call.argCount; i++) {
      const digest = new Digest();
      digestValue(call.dataset, call.arg(i), digest);
      call.out.status(String(digest));
    }
  }, "<key> [<key> ...] - a hash of each value"],
  protocol: [1, (call) => {
    const example = ownValue(examples, call.word(2));
    if (example === undefined) {
      throw new CommandError(`ERR Wrong protocol type name. Please use one of: ${Object.keys(examples).join("|")}`);
    }
    example(call.out);
  }, `<${Object.keys(examples).join("|")}> - an example of a reply`],
  error: [1, (call) => call.out.error(decode(call.arg(2))), "<text> - replies with an error"],
  // Blocks the node, too.
  sleep: [1, (call) => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000 * call.float(2));
    call.out.status("OK");
  }, "<seconds> - blocks the node"],
  "set-active-expire": [1, (call) => {
    call.engine.expiry.isSweeping = call.integer(2) !== 0n;
    call.out.status("OK");
  }, "<0|1> - with 0, expired keys stay until a command looks them up"],
  "set-disable-deny-scripts": [1, (call) => {
    call.engine.settings.allowsDeniedCommands = call.integer(2) !== 0n;
    call.out.status("OK");
  }, "<0|1> - with 1, scripts may call any command"],
  reload: [Infinity, reload, "- reads the file again; has no effect on an engine in memory"],
  loadaof: [0, reload, "- like RELOAD"],
  // Accepted for compatibility: this engine doesn't treat large list elements specially.
  "quicklist-packed-threshold": [1, (call) => call.out.status("OK"), "<bytes> - has no effect here"],
};

function reload(call: Call): void {
  call.engine.file?.reload();
  call.out.status("OK");
}

/** Handles DEBUG, PFDEBUG and PFSELFTEST, which share one row of the command table. */
export function debug(call: Call): void {
  if (call.word(0) === "pfdebug") return debugHyperLogLog(call);
  if (call.word(0) === "pfselftest") return testHyperLogLog(call);
  const [argCount, run] = ownValue(subcommands, call.word(1)) ?? [-1];
  if (run === undefined || (argCount !== Infinity && call.argCount !== 2 + argCount)) throw wrongSubcommand(call);
  run(call);
}
