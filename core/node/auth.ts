/**
 * The credentials that a node currently accepts.
 *
 * Protected mode: while the default user needs no password, only clients on this machine and those with a certificate
 * are logged in as that user. Unlike in Redis, other clients stay connected, and can log in as a user that has a
 * password.
 */
import type { Ends } from "../contracts/client_view.ts";
import { isPassword } from "../lib/password.ts";
import { type Address, isLoopback } from "../system/transport.ts";
import type { UserDirectory } from "../contracts/users.ts";
import type { Ports } from "./ports.ts";
import type { NodeOptions, NodeParts, ProtectedPorts } from "./options.ts";
import type { AuthView } from "../frontend/node_view.ts";

export class Auth implements AuthView {
  password: string | undefined;
  adminToken: string | undefined;
  protectedPorts: ProtectedPorts;
  readonly users: UserDirectory | undefined;
  readonly passwordRefusal: string | undefined;
  readonly #needsCertificate: boolean;
  readonly #ports: Pick<Ports, "addresses">;

  constructor(options: NodeOptions, { protocol }: NodeParts, ports: Pick<Ports, "addresses">) {
    this.password = options.password;
    this.adminToken = options.adminToken;
    this.users = protocol.users?.createDirectory(options.password);
    this.protectedPorts = options.protectedPorts ?? "none";
    this.passwordRefusal = options.passwordRefusal;
    this.#needsCertificate = options.needsCertificate === true;
    this.#ports = ports;
  }

  /**
   * True if a caller that logs in like this may do everything. An empty `user` is the default one. Where clients need
   * a certificate, a user without a password doesn't count.
   */
  isAdministrator(user: string, password: string): boolean {
    if (this.#needsCertificate && this.#admits(user, "")) return false;
    return this.#admits(user, password);
  }
  #admits(user: string, password: string): boolean {
    if (this.users !== undefined) return this.users.isAdministrator(user, password);
    return this.password === undefined || isPassword(this.password, password);
  }

  deniesAnonymous({ remote, local }: Ends): boolean {
    const { protectedPorts, users, password } = this;
    if (protectedPorts === "none" || !(users?.isOpen ?? password === undefined)) return false;
    if (local.startsWith("/") || isLoopback(remote.replace(/^\[|\]?:\d+$/g, ""))) return false;
    const { plain, cluster, sentinel } = this.#ports.addresses;
    const isUsed = (port: Address | undefined) => port?.kind === "tcp" && local.endsWith(`:${port.port}`);
    return protectedPorts === "all" || [plain, cluster, sentinel].some(isUsed);
  }
}
