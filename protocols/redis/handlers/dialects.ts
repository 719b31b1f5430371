/** Chooses the dialect of each command, so that replicas of different releases end up with the same data. */
import type { EngineHost } from "../../../core/contracts/engine_host.ts";
import { type Expiry, ExpiryMode } from "../../../core/storage/embedded/expiry.ts";
import { baseDialect, type Dialect } from "../wire/dialect.ts";

export class Dialects {
  readonly #expiry: Pick<Expiry, "mode">;
  readonly #node: { readonly host?: EngineHost | undefined };

  constructor(
    public announced: Dialect,
    expiry: Pick<Expiry, "mode">,
    node: { readonly host?: EngineHost | undefined },
  ) {
    this.#expiry = expiry;
    this.#node = node;
  }

  /** Undefined for an engine without a node. */
  get host(): EngineHost | undefined {
    return this.#node.host;
  }
  /** The dialect of the running command. A logged effect may come from an older primary, and must not be refused. */
  get current(): Dialect {
    if (this.#expiry.mode === ExpiryMode.Ignore) return baseDialect;
    return this.host?.isLeaderless() ? this.shared : this.announced;
  }
  /** The dialect for state that no effect spells out, so that each replica has to compute it in the same way. */
  get shared(): Dialect {
    return this.host?.hasBaseForms() ? baseDialect : this.announced;
  }
}
