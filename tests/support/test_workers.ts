/**
 * With `WORKERS=2`, a test's single node with the embedded engine is a machine with two workers. The tests use any keys
 * together, so all keys get one token. The other worker forwards the requests of its clients.
 */
import type { Conf } from "../../conf/options/schema.ts";
import { Supervisor } from "../../conf/setup/workers/supervisor.ts";
import { type Overrides, silentLogger } from "../../mod.ts";
import { freePort, ownCommand } from "./program.ts";

const workers = Number(Deno.env.get("WORKERS") ?? 1);

export function runsOnWorkers(
  { server, dynSeeds, listen, listenTls, redisCluster }: Conf,
  overrides: Overrides,
): boolean {
  return workers > 1 && server.kind === "embedded" && listen?.kind === "tcp" && listenTls === undefined &&
    !redisCluster && dynSeeds.length + Object.keys(overrides).length === 0;
}

export async function startWorkers(given: Conf) {
  const freeAddress = () => ({ kind: "tcp", host: "127.0.0.1", port: freePort() }) as const;
  const [listen, statsListen] = [freeAddress(), freeAddress()];
  const conf = { ...given, workers, listen, statsListen, hashTagPrefixes: [""] };
  const log = { ...silentLogger, level: 0, onLevel: undefined };
  const args = () => Promise.resolve([...ownCommand.slice(1), "--worker-child"]);
  const supervisor = new Supervisor(conf, log, () => Promise.reject(new Error("it has no file")), args);
  await supervisor.start();
  const refuse = (): never => {
    throw new Error("this test looks inside the node, so it can't run with WORKERS");
  };
  return {
    port: listen.port,
    statsUrl: `http://127.0.0.1:${statsListen.port}`,
    get running() {
      return refuse();
    },
    engineStats: refuse,
    [Symbol.asyncDispose]: () => supervisor.stop(),
  };
}
