/** The commands, `dynomite NAME ...`: their names and help, and what a command implements. */
import type { FlagRow } from "./getopt.ts";
import type { AdminClient } from "./admin_client.ts";

export const commands = [
  {
    name: "status",
    usage: "[host:port] [--json]",
    doc: "report whether the cluster is healthy, what is wrong, and what to do",
  },
  {
    name: "remove",
    usage: "NODE [host:port] [--dry-run]",
    doc: "remove a node from the cluster, after moving its keys to the other nodes of its rack",
  },
  {
    name: "replace",
    usage: "NODE [host:port] [--dry-run]",
    doc: "replace a member with a spare or a new node",
  },
  {
    name: "config",
    usage: "[get NAME | set NAME=VALUE | reset NAME] [host:port]",
    doc: "show each option with its value and source, or change one on all nodes",
  },
  {
    name: "rotate",
    usage: "password|token|secret FILE [host:port]",
    doc: "change the password, the admin token or the secret of a cluster with --host",
  },
  {
    name: "finish-upgrade",
    usage: "[host:port]",
    doc: "raise the cluster version after an upgrade with --hold-upgrade",
  },
  {
    name: "top",
    usage: "[host:port] [--interval=seconds] [--once]",
    doc: "show a live table of the cluster: node states, throughput, latency, errors, queues and memory",
  },
  {
    name: "describe",
    usage: "[host:port] [--key=key] [--json]",
    doc: "print the nodes of the cluster with their tokens and states, or the nodes that hold a key",
  },
  {
    name: "verify",
    usage: "[host:port] [--repair] [--rate=keys]",
    doc: "compare all replicas of all keys, and print how many differ",
  },
  {
    name: "import",
    usage: "SOURCE [host:port] [--once] [--verify] [--max-rate=RATE]",
    doc: "copy keys from a Redis server or from its files, while clients use the cluster",
  },
  {
    name: "backup",
    usage: "FILE [host:port] [--follow] [--max-rate=RATE]",
    doc: "save all keys of the cluster to an RDB file, or keep a continuous backup",
  },
  {
    name: "restore",
    usage: "FILE [host:port] [--at=TIME] [--on-conflict=keep|replace] [--verify]",
    doc: "write the keys of a backup, or of any moment of a continuous one, to the cluster",
  },
  {
    name: "ring",
    usage: "plan add|replace|remove|rebalance|workers [host:port] [--apply]",
    doc: "change the nodes of a rack: choose tokens, print which keys move, and move them",
  },
  {
    name: "keep-together",
    usage: "PREFIX|--db=N|--list [host:port] [--undo]",
    doc: "give the keys of a prefix or a database one shard, which makes their transactions and scripts faster",
  },
  {
    name: "home",
    usage: "PREFIX|--db=N|--all DATACENTER|--undo [host:port] [--then=A,B] [--force]",
    doc: "run all requests for some keys in one datacenter, which makes their locks and queues exact everywhere",
  },
  {
    name: "merge",
    usage: "PREFIX|--db=N|--all [host:port] [--undo] [--force]",
    doc: "read and write some keys in every datacenter, also during a cut, and merge their changes",
  },
  {
    name: "drain",
    usage: "DATACENTER [host:port] [--to=DATACENTER] [--force] [--undo]",
    doc: "take a datacenter out of service, and wait until it is safe to switch off",
  },
  {
    name: "healthcheck",
    usage: "[host:port] [--live | --safe-to-stop] [--wait=seconds]",
    doc: "exit with 0 if the node is ready for clients, otherwise with 1 and the reason",
  },
  {
    name: "certificate",
    usage: "HOST [--dir=folder]",
    doc: "issue a certificate for an additional node, signed by the CA from --generate-cluster --tls",
  },
  {
    name: "torture",
    usage: "[--minutes=N] [--seed=N] [--level=LEVEL] [--layout=NAME] [--keep]",
    doc: "test a cluster on this machine: kill nodes and cut links while clients write, then look for lost writes",
  },
] as const;

export type CommandName = typeof commands[number]["name"];

/** Queries a running node. `Flags` has the fields that `flags` fill in. */
export interface Command<Flags = unknown> {
  readonly isLocal?: false;
  /** The names of the positional arguments before the address, such as `FILE`. */
  readonly operands?: readonly string[];
  /** Optional first operands, each with the names of the operands that follow it. */
  readonly subcommands?: Readonly<Record<string, readonly string[]>>;
  /** Flags that take the place of the operands. */
  readonly insteadOfOperands?: readonly string[];
  /** Replaces `operands` if they depend on the flags in another way. */
  operandsWith?(given: Partial<Flags>): readonly string[];
  readonly flags: readonly FlagRow[];
  /** Shown by `--help` below the command's `doc`. */
  readonly details?: string;
  /** Replaces the default of `--timeout`, for requests that wait for other nodes. */
  readonly timeoutMs?: number;
  /**
   * Returns the exit code.
   *
   * @throws {AdminError} if the node doesn't respond as expected.
   */
  run(given: Partial<Flags>, client: AdminClient): Promise<number>;
}

/** A command that doesn't query a node, and so takes no address. */
export interface LocalCommand<Flags = unknown> extends Pick<Command, "flags" | "details" | "operands"> {
  readonly isLocal: true;
  /** Returns the exit code. */
  run(given: Partial<Flags>): Promise<number>;
}

export function isCommand(name: string | undefined): name is CommandName {
  return commands.some((command) => command.name === name);
}
