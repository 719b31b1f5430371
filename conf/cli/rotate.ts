/** `dynomite rotate`: changes the password, the admin token or the secret on all nodes. */
import { type RotationBody, rotationBody } from "../../core/reports/admin_bodies.ts";
import type { CredentialName } from "../../core/contracts/credential.ts";
import { parseSecretFile } from "../options/load.ts";
import { checkCredential, writeRotation } from "../options/rotation.ts";
import { readTextFile } from "../options/text_file.ts";
import { type AdminClient, AdminError } from "./shared/admin_client.ts";
import { type CommonArguments, findConf } from "./shared/arguments.ts";
import type { Command } from "./shared/command.ts";
import { FlagError } from "./shared/getopt.ts";
import { CHANGE_TIMEOUT_MS, describeOutcome, forceFlag } from "./config.ts";

const names = new Map<string, CredentialName>([["password", "requirepass"], ["token", "admin_token"], [
  "secret",
  "secret",
]]);
/** A change of the secret takes four requests, and one more for each second that a node needs to confirm a step. */
const REQUESTS_MAX = 30;

export const rotate: Command<CommonArguments & { force: true }> = {
  operands: ["password, token or secret", "FILE"],
  timeoutMs: CHANGE_TIMEOUT_MS,
  flags: [forceFlag],
  details: "FILE contains the new value; - is standard input. Run the command on a node's machine, with its --data. " +
    "It exits with 1 if a node that is up doesn't confirm the change. To change the secret, run it on every machine, with all nodes up; it exits with 2 until the last one.",
  async run(given, client) {
    const [what, path] = given.operands as [string, string];
    const name = names.get(what);
    if (name === undefined) throw new FlagError("expected password, token or secret as the first argument");
    const conf = await findConf(given);
    if (conf?.host !== undefined && conf.secret === undefined) {
      throw new FlagError("expected the cluster's secret in DYNOMITE_CONF_SECRET, because the node hasn't stored it");
    }
    if (conf?.host === undefined || conf.secret === undefined) {
      throw new FlagError("expected the --data of a node with --host, or DYNOMITE_CONF_HOST and DYNOMITE_CONF_SECRET");
    }
    // The error doesn't quote the argument, which may be the password itself.
    const content = await (path === "-" ? new Response(Deno.stdin.readable).text() : readTextFile(path)).catch(
      (error) => {
        throw new FlagError(`can't read the file with the new ${what}: ${error.message}`);
      },
    );
    const { text, warning } = parseSecretFile(name, content);
    const problem = checkCredential(name, text, conf);
    if (problem !== undefined) throw new AdminError(problem);
    if (warning !== undefined) console.error(`${path}: ${warning}`);
    const body =
      await (name === "secret"
        ? changeSecret(client, conf.secret, text)
        : send(client, name, text, conf.secret, given.force));
    if (body.lacking !== undefined) {
      console.log(`this machine has the new secret; to finish, run the same command at ${body.lacking.join(", ")}`);
      return 2;
    }
    console.log(describeOutcome(`the ${what}`, body).join("\n"));
    if (name === "secret") console.log("put it in each machine's secret file or variable, and restart any spares");
    return body.unconfirmed.length === 0 ? 0 : 1;
  },
};

function send(
  client: AdminClient,
  name: CredentialName,
  value: string,
  secret: string,
  isForced = false,
): Promise<RotationBody> {
  const path = `/rotate/${name}${isForced ? "?force" : ""}`;
  return client.withHeaders(writeRotation(name, value, secret), secret).getObject(path, rotationBody);
}

/**
 * Gives the node the new secret. If all nodes have it, takes the cluster through the steps of core/contracts/secrets.ts.
 * Throws an AdminError if a node doesn't follow.
 */
export async function changeSecret(client: AdminClient, current: string, wanted: string): Promise<RotationBody> {
  // A node of 0.7 lacks the path, and sends the secret to its peers. The next request reports any other refusal.
  await client.withHeaders(writeRotation("secret", wanted, current)).get("/offer_secret");
  for (let requests = 1, secret = current;; requests++) {
    const body = await send(client, "secret", wanted, secret);
    if (!body.unfinished || body.lacking !== undefined) return body;
    const missing = [...body.down, ...body.unconfirmed];
    // After any step, the node accepts the new secret.
    if (missing.length === 0) secret = wanted;
    if (body.down.length === 0 && requests < REQUESTS_MAX) continue;
    const cause = missing.length > 0 ? `no answer from ${missing.join(", ")}` : "another change is under way";
    throw new AdminError(`the change isn't finished: ${cause}. Run the command again when all nodes are up`);
  }
}
