/** A node that records what the settings ask of it. */
import type { AclFile, UserDirectory } from "../../../../../core/contracts/users.ts";
import { decodeLatin1, encodeLatin1 } from "../../../../../core/lib/bytes.ts";
import type { SettingsNode } from "../../../../../core/node/settings/cluster_settings.ts";
import type { SettingsPeer } from "../../../../../core/node/settings/users.ts";
import type { ReplySink } from "../../../../../core/pipeline/reply.ts";
import type { Request } from "../../../../../core/pipeline/request.ts";
import { RedisProtocol } from "../../../../../protocols/redis/protocol/mod.ts";
import { RecordingLogger } from "../../../../support/recording_logger.ts";
import { SimClock } from "../../../../support/sim_clock.ts";

/** The wall-clock time at which each node starts. */
export const START = 5000;
const protocol = new RedisProtocol();

/** The default user's rules are its password. The rule "invalid" is refused. */
export class FakeUsers implements UserDirectory {
  readonly isOpen = false;
  readonly unknownNames = [];
  readonly #lines = new Map<string, string>();

  get lines(): string[] {
    return [...this.#lines.values()].sort();
  }
  get defaultPasswords(): string {
    return this.lineOf("default")?.split(" ")[2] ?? "";
  }
  lineOf(name: string): string | undefined {
    return this.#lines.get(name);
  }
  setPassword(password: string | undefined): void {
    this.replace("default", `user default ${password ?? ""}`);
  }
  isAdministrator(): boolean {
    return false;
  }
  keepPasswords(): void {}
  replace(name: string, line: string | undefined): string | undefined {
    if (line?.includes("invalid")) return "an invalid rule";
    if (line === undefined) this.#lines.delete(name);
    else this.#lines.set(name, line);
  }
  load(file: Uint8Array): string[] {
    const text = decodeLatin1(file);
    if (text.includes("invalid")) return ["an invalid rule"];
    this.#lines.clear();
    for (const line of text.split("\n")) this.replace(line.split(" ")[1]!, line);
    return [];
  }
}

export class FakeAclFile implements AclFile {
  users = "";
  changes: string | undefined;
  isBroken = false;

  read(): Uint8Array {
    this.#check();
    return encodeLatin1(this.users);
  }
  write(content: Uint8Array): void {
    this.#check();
    this.users = decodeLatin1(content);
  }
  readChanges(): Uint8Array | undefined {
    return this.changes === undefined ? undefined : encodeLatin1(this.changes);
  }
  writeChanges(content: Uint8Array): void {
    this.#check();
    this.changes = decodeLatin1(content);
  }
  #check(): void {
    if (this.isBroken) throw new Error("disk failure");
  }
}

export class FakePeer implements SettingsPeer {
  up = true;
  legacy = false;
  report: SettingsPeer["report"] = { configured: {} };
  /** The requests as `kind: text`, and their sinks. */
  readonly received: string[] = [];
  readonly sinks: ReplySink[] = [];

  constructor(state: Partial<Omit<SettingsPeer, "send">> = {}) {
    Object.assign(this, state);
  }
  send(request: Request, sink: ReplySink): void {
    this.received.push(`${decodeLatin1(request.arg(1))}: ${decodeLatin1(request.arg(2))}`);
    this.sinks.push(sink);
  }
}

export class FakeNode implements SettingsNode {
  readonly users = new FakeUsers();
  auth: SettingsNode["auth"] = { users: this.users, password: undefined };
  readonly options: { aclFile?: FakeAclFile } = {};
  readonly parts = { protocol };
  readonly others: FakePeer[] = [];
  readonly peers = { list: () => this.others };
  readonly clock = new SimClock(0, START);
  readonly logger = new RecordingLogger();
  readonly events: string[] = [];
  readonly eventLog = { record: (_kind: string, text: string) => void this.events.push(text) };
}
