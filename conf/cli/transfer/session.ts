/** The flags that import, backup and restore share, and the cluster connection that those flags configure. */
import { consistencyNames } from "../../../core/pipeline/consistency.ts";
import { Retries } from "../../../protocols/redis/wire/client/client.ts";
import type { Conf } from "../../options/schema.ts";
import { byteSize, integer, mismatch, oneOf, Problem, tcpAddress, type ValueType } from "../../options/value_types.ts";
import type { AdminClient, TcpAddress } from "../shared/admin_client.ts";
import type { CommonArguments } from "../shared/arguments.ts";
import { findConf, readFlagFile, readPassword } from "../shared/arguments.ts";
import { FlagError, type FlagRow, numberArgument, textArgument } from "../shared/getopt.ts";
import { Progress, type Rate } from "../shared/progress.ts";
import { type Cluster, type ClusterAccess, connectCluster } from "./cluster.ts";

export const DEFAULT_RETRY_SECONDS = 300;
export const NOT_FOR_MEMCACHED = "works only with Redis, and this cluster is for Memcached";
const DEFAULT_LEVEL = "dc_quorum";

export interface SessionFlags extends CommonArguments {
  readonly maxRate: Rate;
  readonly level: string;
  readonly retrySeconds: number;
  readonly clients: readonly TcpAddress[];
  readonly usesTls: true;
  readonly certFile: string;
  readonly keyFile: string;
}

const rate: ValueType<Rate> = {
  expected: "a number of keys, or a size with the unit kb, mb or gb",
  parse(text) {
    const perSecond = byteSize(1, Number.MAX_SAFE_INTEGER).parse(text);
    if (perSecond instanceof Problem) return mismatch(rate.expected, text);
    return { unit: /^\d+$/.test(text) ? "keys" : "bytes", perSecond };
  },
  format: ({ perSecond }) => String(perSecond),
};

export const sessionFlags: readonly FlagRow[] = [
  {
    long: "max-rate",
    field: "maxRate",
    argument: { shown: "RATE", type: rate },
    doc: "limit per second: a number of keys, such as 5000, or a size, such as 20mb (default: none)",
  },
  {
    long: "level",
    field: "level",
    argument: { shown: "LEVEL", type: oneOf(consistencyNames) },
    doc: `the consistency level of its requests (default: ${DEFAULT_LEVEL})`,
  },
  {
    long: "retry",
    field: "retrySeconds",
    argument: numberArgument(integer(0, 86_400)),
    doc: `seconds to wait for a server or a node that has become unavailable (default: ${DEFAULT_RETRY_SECONDS})`,
  },
  {
    long: "clients",
    field: "clients",
    argument: { shown: "ADDRESS", type: tcpAddress },
    repeated: true,
    doc: "host:port of a node's client port; can be repeated (default: the ports that the node reports)",
  },
  {
    long: "tls",
    field: "usesTls",
    doc: "use TLS on the client port (default with -c: if the node has no plain TCP port). --ca-file names " +
      "the CA certificates",
  },
  {
    long: "cert-file",
    argument: textArgument("a file name"),
    doc: "a client certificate for TLS (default: tls_cert_file with -c, if the node asks for one)",
  },
  { long: "key-file", argument: textArgument("a file name"), doc: "the private key of that certificate" },
];

async function readIdentity({ certFile, keyFile }: Partial<SessionFlags>, conf: Conf | undefined) {
  if ((certFile === undefined) !== (keyFile === undefined)) {
    throw new FlagError("expected --cert-file and --key-file together");
  }
  const own = conf?.tlsClientCaFile === undefined ? undefined : conf;
  const [cert, key] = [
    await readFlagFile(certFile ?? own?.tlsCertFile),
    await readFlagFile(keyFile ?? own?.tlsKeyFile),
  ];
  return cert === undefined ? undefined : { cert, key: key! };
}

export interface TransferSession extends Cluster, Disposable {
  readonly progress: Progress;
  readonly retries: Retries;
}

/** `known` is the password, if it has been read: its file may be a pipe. */
export async function readAccess(given: Partial<SessionFlags>, known?: string): Promise<ClusterAccess> {
  const { clients: addresses, level = DEFAULT_LEVEL, user } = given;
  const conf = await findConf(given);
  const hasOnlyTls = addresses === undefined && conf?.listenTls !== undefined && conf.listen?.kind !== "tcp";
  const usesTls = given.usesTls === true || given.certFile !== undefined || hasOnlyTls;
  const identity = await readIdentity(given, usesTls ? conf : undefined);
  const password = known ?? await readPassword(given, conf);
  const ca = usesTls ? await readFlagFile(given.caFile ?? conf?.tlsCaFile ?? conf?.tlsClientCaFile) : undefined;
  return { addresses, level, usesTls, ca, identity, user, password };
}

export async function openSession(
  given: Partial<SessionFlags>,
  admin: AdminClient,
  { allowsMemcached = false } = {},
): Promise<TransferSession> {
  const access = { ...await readAccess(given, admin.password), allowsMemcached };
  const progress = new Progress(given.maxRate);
  const retries = new Retries(1000 * (given.retrySeconds ?? DEFAULT_RETRY_SECONDS), progress.notice);
  const cluster = await connectCluster(admin, access, retries);
  return { ...cluster, progress, retries, [Symbol.dispose]: () => progress[Symbol.dispose]() };
}
