/** The options of a running node: its configuration, overridden by the cluster's settings. */
import type { ServerSyncControl } from "../../core/contracts/server_sync.ts";
import type { OptionControl, OptionSummary, OptionValue, SettingChange } from "../../core/contracts/setting.ts";
import type { Node } from "../../core/node/node.ts";
import { Consistency, consistencyNames } from "../../core/pipeline/consistency.ts";
import { EmbeddedDataStore, type Engine } from "../../core/storage/embedded/mod.ts";
import { TcpDataStore } from "../../core/storage/tcp_datastore.ts";
import { checkConf } from "../options/check.ts";
import {
  configurationOf,
  credentialFields,
  fieldOfSetting,
  findField,
  formatValue,
  isOfServer,
  isSetInServer,
  isSettable,
  parseValue,
  readStored,
  scopeOf,
  type SettableField,
  settableFields,
  settingNameOf,
  sourceOf,
  writeStored,
} from "../options/cluster_options.ts";
import { describeConf } from "../options/describe.ts";
import { type LiveField, liveKeys } from "../options/reload.ts";
import { type Conf, type ConfField, optionRows, options } from "../options/schema.ts";
import { Problem } from "../options/value_types.ts";
import { workerConf } from "../options/worker_conf.ts";

function isLive(field: SettableField): field is SettableField & LiveField {
  return liveKeys.includes(options[field].key);
}

const levelFields = { read: "readConsistency", write: "writeConsistency" } as const;

export class LiveOptions implements OptionControl {
  readonly #node: Node;
  readonly #firstTimeoutMs: number;
  /** The machine's configuration, without and with the cluster's settings. */
  #configured: Conf;
  #effective: Conf;
  #values: Readonly<Record<string, string>> = {};
  #hasLegacyPeer = false;

  /** `started` is the configuration that the node was created with. */
  constructor(node: Node, configured: Conf, started: Conf) {
    this.#node = node;
    this.#configured = configured;
    this.#effective = started;
    this.#firstTimeoutMs = started.timeoutMs;
    this.configure(configured, []);
  }

  /** Applies a configuration in which `fields` have changed. */
  configure(conf: Conf, fields: readonly LiveField[]): void {
    this.#configured = conf;
    const { requirepass, adminToken, secret } = conf;
    this.#node.settings.configure(configurationOf(conf), { requirepass, admin_token: adminToken, secret });
    this.#update(Object.fromEntries(fields.filter((field) => !isSettable(field)).map((field) => [field, conf[field]])));
    for (const field of settableFields.filter(isLive)) {
      if (fields.includes(field) || this.#nextOf(field) !== undefined) this.apply(settingNameOf(field));
    }
  }

  /** In a ring with C Dynomite, a file must mean the same to both programs, so unnamed levels are `dc_one`. */
  usePeers(): void {
    const { peers, levels, logger } = this.#node;
    const hasLegacyPeer = peers.list().some(({ wasLegacy }) => wasLegacy);
    if (hasLegacyPeer === this.#hasLegacyPeer) return;
    this.#hasLegacyPeer = hasLegacyPeer;
    for (const side of ["read", "write"] as const) {
      const field = levelFields[side];
      const level = this.#nextOf(field);
      if (level === undefined) continue;
      const isSetAtStatsPort = levels[side] !== this.#effective[field];
      this.#update({ [field]: this.#wanted(field) });
      if (isSetAtStatsPort) continue;
      levels[side] = this.#effective[field];
      logger.notice("{option} is now {level}, the default of a ring {kind} C Dynomite", {
        option: options[field].key,
        level,
        kind: hasLegacyPeer ? "with" : "without",
      });
    }
  }

  apply(name: string): boolean {
    const field = fieldOfSetting(name);
    if (field === undefined) return false;
    if (!isLive(field)) return true;
    const value = this.#wanted(field);
    if (value instanceof Problem) return false;
    this.#update({ [field]: value });
    this.#use(field, workerConf(this.#effective, this.#node.workers?.number ?? 1));
    return !isSetInServer(field, this.#configured);
  }
  #wanted(field: SettableField): unknown {
    const stored = this.#node.settings.valueOf(settingNameOf(field));
    if (stored !== undefined) return readStored(field, stored);
    return this.#hasLegacyPeer && this.#isUnnamedLevel(field) ? Consistency.One : this.#configured[field];
  }
  /** A configuration that a program has built has no sources, so all its values count as named. */
  #isUnnamedLevel(field: SettableField): boolean {
    const { sources } = this.#configured;
    const isLevel = field === levelFields.read || field === levelFields.write;
    return isLevel && sources !== undefined && sourceOf(this.#configured, field) === "default";
  }
  /** The value that the option should have, if the node uses another one. */
  #nextOf(field: SettableField): string | undefined {
    const wanted = this.#wanted(field);
    if (wanted instanceof Problem) return undefined;
    const text = formatValue(field, wanted);
    return text === formatValue(field, this.#effective[field]) ? undefined : text ?? "";
  }
  #update(values: Partial<Conf>): void {
    const conf = this.#effective = { ...this.#effective, ...values };
    this.#node.options.configuration = describeConf(conf);
    const fields = settableFields.filter((field) => !isOfServer(field, conf));
    this.#values = Object.fromEntries(
      fields.map((field) => [options[field].key, formatValue(field, conf[field]) ?? ""]),
    );
  }
  get #serverSyncs(): ServerSyncControl | undefined {
    const { dataStore } = this.#node;
    return dataStore instanceof TcpDataStore ? dataStore.logDatastore?.syncs : undefined;
  }
  #use(field: SettableField & LiveField, conf: Conf): unknown {
    const node = this.#node;
    const engine: Engine | undefined = node.dataStore instanceof EmbeddedDataStore ? node.dataStore.engine : undefined;
    switch (field) {
      case "readConsistency":
        return node.levels.read = conf.readConsistency;
      case "writeConsistency":
        return node.levels.write = conf.writeConsistency;
      case "readLease":
        return node.logs.usesLeases = conf.readLease;
      case "timeoutMs":
        return node.timeouts.scale = conf.timeoutMs / this.#firstTimeoutMs;
      case "clientConnections":
        return node.clients.max = conf.clientConnections;
      case "clientIdleTimeoutMs":
        return node.clients.idleMsMax = conf.clientIdleTimeoutMs;
      case "clientOutputLimits":
        return node.clients.outputLimits = conf.clientOutputLimits;
      case "clientRateLimit":
      case "clientIdentity":
      case "logAdminCommands":
        return node.clients.watch(conf);
      case "maxMemoryBytes":
        if (engine !== undefined) engine.settings.values.maxmemory = conf.maxMemoryBytes;
        return node.ports.serving && engine?.eviction.makeRoom();
      case "maxMemoryPolicy":
        return engine?.setEvictionPolicy(conf.maxMemoryPolicy);
      case "dataStoreSync":
        this.#serverSyncs?.setLevel(conf.dataStoreSync);
        return engine?.file && (engine.file.synchronous = conf.dataStoreSync);
      case "copyRate":
        return node.logs.resyncThrottle.rateMax = conf.copyRate;
      case "slowlogSlowerThanUs":
        return node.metrics.slowLog.slowerThanUs = conf.slowlogSlowerThanUs;
      case "slowlogLengthMax":
        return node.metrics.slowLog.lengthMax = conf.slowlogLengthMax;
      case "hotkeysSampleEvery":
        return node.metrics.hotKeys.sampleEvery = conf.hotkeysSampleEvery;
      case "traceSampleEvery":
        return node.tracing.sampleEvery = conf.traceSampleEvery;
      default:
        return field satisfies never;
    }
  }

  parse(name: string, text: string | null): SettingChange | Error | undefined {
    const conf = this.#effective;
    const named = findField(name);
    const field = named ?? fieldOfSetting(name);
    if (field === undefined) return undefined;
    if (!isSettable(field)) return new Error(whyNotSettable(field));
    if (field === "copies" && conf.host === undefined) return new Error("the racks of a static cluster are its copies");
    const obstacle = isLive(field) ? undefined : this.#whyNotStored;
    if (obstacle !== undefined) {
      return new Error(`it needs a restart; ${obstacle}, change it in each node's configuration`);
    }
    if (isOfServer(field, conf) && conf.dataStore === "memcached") {
      return new Error("a Memcached server doesn't have it");
    }
    const change = { name: settingNameOf(field), needsRestart: !isLive(field) };
    if (text === null) return { ...change, value: null };
    const value = (named ? parseValue : readStored)(field, text);
    if (value instanceof Problem) return new Error(value.text);
    const problemsOf = (conf: Conf) => checkConf(conf, new Map()).problems.map(({ text }) => text);
    const known = problemsOf(conf);
    const conflict = problemsOf({ ...conf, [field]: value }).find((problem) => !known.includes(problem));
    return conflict === undefined ? { ...change, value: writeStored(field, value) } : new Error(conflict);
  }

  /** Why the nodes wouldn't find a change at their next start; undefined if they would. */
  get #whyNotStored(): string | undefined {
    const { settings, parts: { settingsFile } } = this.#node;
    const { server } = this.#effective;
    if (this.#node.options.logs?.areOffered !== true) return "with replication: leaderless";
    if (settingsFile === undefined || (server.kind === "embedded" && !server.path)) return "without --data";
    return settings.state?.isSettled ? undefined : "until the cluster version is 0.8";
  }

  get summary(): OptionSummary {
    const { levels, logs } = this.#node;
    const { insecure, enableDebugCommand, replication } = this.#effective;
    const unsafe = [
      this.#values.data_store_sync === "off" && "data_store_sync=off",
      levels.write === Consistency.One && "write_consistency=dc_one",
      replication === "auto" && logs.ring.staysLeaderless && "replication=leaderless",
      insecure && "insecure=true",
      enableDebugCommand && "enable_debug_command=true",
      this.#serverSyncs?.risk,
    ];
    // The stats port changes the levels of one node.
    const [read_consistency, write_consistency] = [consistencyNames[levels.read], consistencyNames[levels.write]];
    return {
      values: { ...this.#values, read_consistency, write_consistency },
      unsafe: unsafe.filter((one) => typeof one === "string"),
    };
  }

  list(): readonly OptionValue[] {
    const rows = optionRows.filter(([, { notice }]) => notice === undefined);
    const parameters = this.#node.settings.all.filter(({ name, value }) => value !== null && !fieldOfSetting(name));
    return [
      ...rows.map(([field, { key }]) => ({ name: key, scope: scopeOf(field), ...this.#describe(field as ConfField) })),
      ...parameters.map(({ name, value, at, by }) => ({
        name,
        scope: "cluster" as const,
        value: value!,
        source: describeCommand(at, by),
      })),
    ];
  }
  #describe(field: ConfField): Omit<OptionValue, "name" | "scope"> {
    const { settings } = this.#node;
    const { key, secret } = options[field];
    const source = sourceOf(this.#configured, field);
    const value = formatValue(field, this.#effective[field]) ?? "";
    if (secret) {
      const change = settings.credentials?.all.find(({ name }) => name === key);
      const isSet = field === "requirepass" ? this.#node.auth.password : change?.value ?? value;
      return { value: isSet ? "(hidden)" : "", source: change ? describeCommand(change.madeAt) : source };
    }
    if (!isSettable(field)) return { value, source };
    const used = this.summary.values[key] ?? value;
    if (used !== value) return { value: used, source: "stats port", next: value };
    const name = settingNameOf(field);
    const [change, stored, next] = [settings.changeOf(name), settings.valueOf(name), this.#nextOf(field)];
    if (stored !== undefined) {
      return {
        value: this.#wanted(field) instanceof Problem ? stored : value,
        source: describeCommand(change!.at, change!.by),
        next,
      };
    }
    return isOfServer(field, this.#configured) ? { value: "", source: "server" } : { value, source, next };
  }

  /** Logs the values that commands have set, because the start command doesn't show them. */
  logChanges(): void {
    const changed = this.list().filter(({ source, value }) => source.startsWith("set ") && value !== "(hidden)");
    if (changed.length === 0) return;
    this.#node.logger.notice("the cluster's settings override the configuration: {settings}; see dynomite config", {
      settings: changed.map(({ name, value, next = value }) => `${name}=${next}`).join(", "),
    });
  }
}

function describeCommand(at: number, client?: string): string {
  return `set ${new Date(at).toISOString().replace(/\.\d+/, "")}${client ? ` by ${client}` : ""}`;
}

function whyNotSettable(field: ConfField): string {
  const credential = credentialFields[field];
  if (credential !== undefined) return `use dynomite rotate ${credential} FILE`;
  return scopeOf(field) === "cluster"
    ? "it can't be changed by a command"
    : "it belongs to each node; change it in that node's flags or file";
}
