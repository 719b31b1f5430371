/** Applies a reloaded configuration (conf/options/reload.ts) to a running node. */
import { isEmbedded } from "../../core/contracts/datastore.ts";
import { planReload, type Reloaded } from "../options/reload.ts";
import type { Conf } from "../options/schema.ts";
import type { NodeDescription } from "../../core/ring/topology.ts";
import { messageOf } from "../../core/system/logger.ts";
import type { NodeNetworks } from "./networks.ts";
import { protectedPortsOf } from "./node_options.ts";
import type { Node } from "../../core/node/node.ts";
import { credentialNames } from "../../core/contracts/credential.ts";
import type { LiveOptions } from "./live_options.ts";

export interface ReloadedParts {
  readonly node: Node;
  readonly options: LiveOptions;
  readonly networks: NodeNetworks;
  /** Undefined if the seeds come from a provider that a program has passed. */
  readonly useSeeds: ((seeds: readonly NodeDescription[]) => void) | undefined;
}

export class Reloader {
  /** The configuration of the machine, without the cluster's settings. */
  conf: Conf;
  readonly #parts: ReloadedParts;
  readonly #first: Conf;
  #last: Promise<unknown> = Promise.resolve();

  constructor(conf: Conf, parts: ReloadedParts) {
    this.conf = conf;
    this.#parts = parts;
    this.#first = conf;
  }

  /** Throws if the ACL file or a certificate can't be used. Then nothing has changed. */
  reload(next: Conf): Promise<Reloaded> {
    const reloaded = this.#last.then(() => this.#reload(next));
    this.#last = reloaded.catch(() => {});
    return reloaded;
  }
  async #reload(next: Conf): Promise<Reloaded> {
    const { node, networks, options, useSeeds } = this.#parts;
    const wanted = useSeeds === undefined ? { ...next, dynSeeds: this.conf.dynSeeds } : next;
    const plan = planReload(this.conf, wanted, this.#first);
    const hasNewUsers = this.#checkUsers();
    await networks.use(plan.conf);
    this.conf = plan.conf;
    const { credentials } = node.settings;
    const before = credentialNames.map((name) => credentials?.get(name));
    options.configure(plan.conf, plan.fields);
    const kept: string[] = credentialNames.filter((name, i) => credentials && credentials.get(name) === before[i]);
    const applied = [...plan.applied.filter((key) => !kept.includes(key)), ...hasNewUsers ? ["aclfile"] : []];
    if (plan.fields.includes("dynSeeds")) useSeeds!(plan.conf.dynSeeds);
    if (plan.fields.includes("replication")) node.logs.ring.requestLogs();
    node.auth.protectedPorts = protectedPortsOf(plan.conf);
    if (hasNewUsers) this.#loadUsers();
    if (applied.length > 0) node.eventLog.record("settings", `changed ${applied.join(", ")}`, "a reload");
    node.tellPeers();
    const isInUse = (key: string) => key === "secret" && credentials?.secrets.includes(next.secret!);
    // Such a node can switch, but keeps no cluster map and shares its settings the leaderless way.
    const wasLeaderless = this.#first.replication === "leaderless" && plan.conf.replication === "ordered";
    const needsRestart = [...plan.needsRestart.filter((key) => !isInUse(key)), ...wasLeaderless ? ["replication"] : []];
    return { applied, needsRestart };
  }

  /** True if the ACL file has changed. Throws if it has an error. */
  #checkUsers(): boolean {
    const { options: { aclFile }, parts: { protocol }, auth: { password } } = this.#parts.node;
    try {
      const content = aclFile?.readIfChanged?.();
      if (content === undefined) return false;
      const errors = protocol.users!.createDirectory(password).load(content, this.#mayLearn);
      if (errors.length > 0) throw new Error(errors.join("; "));
      return true;
    } catch (error) {
      throw new Error(`aclfile ${this.conf.aclFile}: ${messageOf(error)}`, { cause: error });
    }
  }
  /** Does what ACL LOAD does. */
  #loadUsers(): void {
    const { node } = this.#parts;
    node.auth.users!.load(node.options.aclFile!.read(), this.#mayLearn);
    node.settings.users.loaded();
    node.parts.protocol.users?.closeFormerUsers(node);
  }
  /** Only a server can have commands that this program doesn't know. */
  get #mayLearn(): boolean {
    return !isEmbedded(this.#parts.node.dataStore);
  }
}
