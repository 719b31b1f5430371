/**
 * Takes the place of `src/redis-server` for the units that start their own servers: starts a node with the settings of a
 * redis.conf, as far as these units need them.
 */
import { isAbsolute, join } from "node:path";
import type { Conf } from "../../conf/options/schema.ts";
import { RespClient } from "../support/resp_client.ts";
import { startEmbeddedNode } from "../support/test_node.ts";

/** The directives of the file and of options such as `--user foo`, in order. */
function readDirectives([file, ...rest]: readonly string[]): [name: string, value: string][] {
  const lines = file === undefined || file.startsWith("--") ? [] : Deno.readTextFileSync(file).split("\n");
  const words = file?.startsWith("--") ? [file, ...rest] : rest;
  for (const word of words) {
    if (word.startsWith("--")) lines.push(word.slice(2));
    else lines.push(`${lines.pop()} ${word}`);
  }
  return lines.map((line) => line.trim()).filter((line) => line !== "" && !line.startsWith("#")).map((line) => {
    const [name] = line.split(" ", 1);
    return [name!, line.slice(name!.length + 1).trim().replace(/^"(.*)"$/, "$1")];
  });
}

const directives = readDirectives(Deno.args);
const settings = new Map(directives);
const folder = settings.get("dir") ?? ".";
const aclFile = settings.get("aclfile");
const users = directives.filter(([name]) => name === "user").map(([, value]) => `user ${value}\n`);
let aclPath = aclFile === undefined ? undefined : isAbsolute(aclFile) ? aclFile : join(folder, aclFile);
if (users.length > 0) {
  aclPath = await Deno.makeTempFile({ prefix: "dynomite_suite_" });
  await Deno.writeTextFile(aclPath, users.join(""));
}
const conf: Partial<Conf> = {
  listen: { kind: "tcp", host: "127.0.0.1", port: Number(settings.get("port") ?? 0) },
  enableDebugCommand: true,
  ...(aclPath === undefined ? {} : { aclFile: aclPath }),
};
let node;
try {
  node = await startEmbeddedNode(conf);
} catch (error) {
  console.error((error as Error).message);
  Deno.exit(1);
}
const channels = settings.get("acl-pubsub-default");
if (channels !== undefined) {
  using client = await RespClient.connect(node.port);
  await client.call("CONFIG", "SET", "acl-pubsub-default", channels);
}
const { running } = node;
Deno.addSignalListener("SIGTERM", async () => {
  await running.stop();
  Deno.exit();
});
// The runner waits for these lines.
console.log(`Dynomite PID: ${Deno.pid}\nServer initialized\nReady to accept connections`);
