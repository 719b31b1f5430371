/** Compares the options, users and groups of an archive with the cluster's, and restores them. Those that it lacks stay. */
import { parse } from "valibot";
import type { Setup } from "../../../core/backup/archive/format.ts";
import { type ClusterOptions, clusterOptionsOf, sourceReply } from "../../../core/backup/backup_source.ts";
import { TransferError } from "../../../core/backup/errors.ts";
import { describeGroup } from "../../../core/contracts/key_groups.ts";
import { amount } from "../../../core/lib/amounts.ts";
import { decodeLatin1, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { configBody } from "../../../core/reports/admin_bodies.ts";
import { elementsOf, ErrorReply, textOf } from "../../../protocols/redis/wire/client/resp.ts";
import { fieldOfSetting, findField, formatValue, isSettable, readStored } from "../../options/cluster_options.ts";
import { options } from "../../options/schema.ts";
import { Problem } from "../../options/value_types.ts";
import type { Job } from "../../transfer/job.ts";
import { type AdminClient, StatusError } from "../shared/admin_client.ts";
import { printable } from "../shared/text_table.ts";

export interface SetupFlags {
  readonly withSettings?: true;
  readonly withUsers?: boolean;
  readonly withoutUsers?: true;
  /** All keys are restored into an empty cluster. */
  readonly isWhole?: boolean;
  /** The user that runs the restore. */
  readonly user?: string;
}

/** What the cluster has; undefined where it doesn't say. `users` has the lines of ACL LIST. */
export interface ClusterSetup {
  readonly options: ClusterOptions | undefined;
  readonly users: readonly string[] | undefined;
  /** Null if the cluster has no id. */
  readonly id?: string | null | undefined;
}

/**
 * True if a new cluster takes the place of the archive's. An emptied one must not get the moment's users, whose
 * passwords may have been revoked since.
 */
export function isRebuild(archived: Setup, cluster: ClusterSetup, flags: SetupFlags): boolean {
  const hasOwnUsers = rulesOf(cluster.users ?? []).keys().some((name) => !protectedUsers(flags).has(name));
  // An agent that saved no groups didn't save the cluster's id either.
  const isOther = archived.groups !== undefined && cluster.id !== undefined && cluster.id !== archived.cluster;
  return flags.isWhole === true && !hasOwnUsers && isOther;
}

/** The values that commands had set, with the names and the notation of the options. */
function settingsOf({ settings }: Setup): [string, string][] {
  return Object.entries(settings).map(([name, stored]) => {
    // A setting is stored with the name and the unit that CONFIG SET has for it.
    const field = fieldOfSetting(name);
    const parsed = field && readStored(field, stored);
    return field === undefined || parsed instanceof Problem
      ? [name, stored]
      : [options[field].key, formatValue(field, parsed) ?? ""];
  });
}

/** The options that `--with-settings` sets. Defaults stay: they depend on the cluster's size and release. */
export function settingsToRestore(archived: Setup, cluster: ClusterSetup): Map<string, string> {
  const configured = Object.entries(archived.options ?? {}).filter(([name, { value, isDefault }]) =>
    !isDefault && isSettable(findField(name) ?? "") && value !== cluster.options?.[name]?.value
  );
  return new Map([...configured.map(([name, { value }]) => [name, value] as const), ...settingsOf(archived)]);
}

/** An old password or rule of these users could lock the operator out. */
function protectedUsers({ user = "default" }: SetupFlags): Set<string> {
  return new Set(["default", user]);
}

/** The rules of each user. Versions differ in whether they list the rule for payloads, which has no effect. */
function rulesOf(lines: readonly string[]): Map<string, string[]> {
  return new Map(lines.map((line) => {
    const [, name, ...rules] = line.split(" ");
    return [name!, rules.filter((rule) => !rule.endsWith("sanitize-payload"))];
  }));
}

/** One line for each option and user that differs, with what the restore does about it. */
export function describeDifferences(archived: Setup, cluster: ClusterSetup, flags: SetupFlags): string[] {
  const lines: string[] = [];
  const restored = settingsToRestore(archived, cluster);
  const values = Object.entries(archived.options ?? {}).map(([name, { value }]) => [name, value] as const);
  for (const [name, value] of cluster.options === undefined ? [] : new Map([...settingsOf(archived), ...values])) {
    const own = cluster.options![name]?.value;
    if (own === value || (own === undefined && !restored.has(name))) continue;
    const remedy = !restored.has(name) ? "not restored" : flags.withSettings ? "restored" : "see --with-settings";
    lines.push(`  option ${name}: ${value || "unset"} in the archive, ${own || "unset"} in the cluster; ${remedy}`);
  }
  const own = rulesOf(cluster.users ?? []);
  const show = (rules: readonly string[]) => `"${rules.map((rule) => rule.replace(/^#.*/, "#(hidden)")).join(" ")}"`;
  for (const [name, rules] of cluster.users === undefined ? [] : rulesOf(archived.users ?? [])) {
    const other = own.get(name);
    if (other?.join(" ") === rules.join(" ")) continue;
    const difference = other === undefined
      ? "missing in the cluster"
      : show(other) === show(rules)
      ? "another password"
      : `${show(rules)} in the archive, ${show(other)} in the cluster`;
    const remedy = protectedUsers(flags).has(name) ? "not restored" : flags.withUsers ? "restored" : "see --with-users";
    lines.push(`  user ${name}: ${difference}; ${remedy}`);
  }
  const archivedUsers = rulesOf(archived.users ?? []);
  for (const name of archived.users === undefined ? [] : own.keys()) {
    if (!archivedUsers.has(name)) lines.push(`  user ${name}: only in the cluster; it stays`);
  }
  const unknown = [
    archived.options === undefined && "the archive has only the options that commands had set",
    archived.users === undefined && "the archive has no users",
    cluster.options === undefined && "can't read the cluster's options",
    cluster.users === undefined && "can't read the cluster's users",
  ].filter((text) => text !== false);
  return [...lines.length > 0 ? ["the cluster's setup differs:", ...lines] : [], ...unknown];
}

export class SetupPlan {
  private constructor(
    readonly archived: Setup,
    readonly cluster: ClusterSetup,
    readonly flags: SetupFlags,
    readonly admin: AdminClient,
    readonly job: Job,
  ) {}

  static async of(archived: Setup, flags: SetupFlags, admin: AdminClient, job: Job): Promise<SetupPlan> {
    const config = await admin.getObject("/config", configBody).catch((error) => {
      if (!(error instanceof StatusError)) throw error;
    });
    const list = await job.writer.client.probe(["ACL", "LIST"]);
    const users = list === undefined ? undefined : elementsOf(list).map((line) => decodeLatin1(line as Uint8Array));
    const source = await job.writer.client.probe(["DYNO_BACKUP", "SOURCE"]);
    const id = source === undefined ? undefined : parse(sourceReply, JSON.parse(textOf(source))).source.cluster ?? null;
    const cluster = { options: config ? clusterOptionsOf(config.options) : undefined, users, id };
    const withUsers = flags.withUsers ?? (!flags.withoutUsers && isRebuild(archived, cluster, flags));
    if (withUsers && archived.users === undefined) {
      throw new TransferError(
        "the archive has no users, because the backup agent wasn't allowed to run ACL LIST; " +
          "to restore the rest, use --without-users",
      );
    }
    return new SetupPlan(archived, cluster, { ...flags, withUsers }, admin, job);
  }

  describe(): string[] {
    return describeDifferences(this.archived, this.cluster, this.flags);
  }

  async restoreSettings(): Promise<void> {
    if (!this.flags.withSettings) return;
    const { writer, progress } = this.job;
    let count = 0;
    for (const [key, value] of settingsToRestore(this.archived, this.cluster)) {
      const path = `/config/set/${encodeURIComponent(key)}?${new URLSearchParams({ value })}`;
      const { status, body } = await this.admin.get(path);
      if (status !== 200) writer.fail(`the setting ${key}`, body.trim());
      else {
        count++;
        if (JSON.parse(body).needs_restart) progress.print(`${key} takes effect when the nodes restart`);
      }
    }
    await writer.updateLimits();
    progress.print(`restored ${amount(count, "setting")}`);
  }

  /** The keys move in the background. */
  async restoreGroups(): Promise<void> {
    for (const name of isRebuild(this.archived, this.cluster, this.flags) ? this.archived.groups ?? [] : []) {
      const query = new URLSearchParams({ [typeof name === "number" ? "db" : "prefix"]: String(name) });
      const { status, body } = await this.admin.get(`/keep_together/add?${query}`);
      const outcome = status === 200 ? "are kept together" : `aren't kept together: ${body.trim()}`;
      this.job.progress.print(printable(`${describeGroup(name)} ${outcome}`));
    }
  }

  async restoreUsers(): Promise<void> {
    if (!this.flags.withUsers) return;
    const { writer, progress } = this.job;
    const unchanged = protectedUsers(this.flags);
    let count = 0;
    for (const line of this.archived.users!) {
      const [, name, ...rules] = line.split(" ");
      if (unchanged.has(name!)) continue;
      const [reply] = await writer.client.run(0, [["ACL", "SETUSER", ...[name!, "reset", ...rules].map(encodeLatin1)]]);
      if (reply instanceof ErrorReply) writer.fail(`the user ${name}`, reply.text);
      else count++;
    }
    if (count > 0) progress.print(`restored ${amount(count, "user")}; left unchanged: ${[...unchanged].join(", ")}`);
  }
}
