/**
 * Connects the datastore's answer to the client request that caused it. A Redis server answers asynchronously, so the
 * primary has to remember which request each command belongs to, and which node is waiting for the reply.
 */
import { type ClientCommand, CommandKind } from "../../../effects/effect.ts";
import type { EffectList } from "../../../effects/effect_list.ts";
import type { Reply } from "../../../pipeline/reply.ts";
import { DatastoreCall } from "../base/datastore_link.ts";
import type { UseWatcher } from "../base/home_host.ts";
import type { KeySampler, RunningSample } from "../base/log_node.ts";
import type { EvictedKeys } from "../eviction/evicted_keys.ts";
import type { LogRequest } from "../../messages/messages.ts";
import { BatchedRequest } from "../../messages/batched_request.ts";

/** The part of `Primary` that receives the result of an execution. */
interface ExecutionOwner {
  executed(from: number, request: LogRequest, reply: Reply | undefined, effects: EffectList, isLate: boolean): void;
  failed(from: number, request: LogRequest): void;
  release(call: Execution): void;
}

/** A client's command that the primary has sent to its datastore. Instances are pooled. */
export class Execution extends DatastoreCall {
  readonly #primary: ExecutionOwner;
  readonly #batched = new BatchedRequest();
  #from = 0;
  #request: LogRequest = this.#batched;
  /** True once the datastore is finished with this call. */
  isAnswered = false;
  /** True if the datastore answers asynchronously, so the call has to outlive the borrowed request. */
  #isKept = false;
  #sample: RunningSample | undefined;
  #onEffects: ReturnType<UseWatcher["begin"]>;
  /** Set if the log has other datacenters. `#existing` has those keys of the command that are known to exist. */
  #evicted: EvictedKeys | undefined;
  #existing: Set<string> | undefined;

  constructor(primary: ExecutionOwner) {
    super();
    this.#primary = primary;
  }
  begin(from: number, request: LogRequest, sampler: KeySampler | undefined): void {
    this.#sample = sampler !== undefined && --sampler.gaps.countdown === 0 ? sampler.begin(request.command) : undefined;
    this.#from = from;
    this.#request = request;
    this.isAnswered = this.isLate = this.#isKept = false;
    this.#onEffects = this.#evicted = this.#existing = undefined;
  }
  /** To be called just before the datastore gets `command`, if the log has other datacenters. */
  guard(evicted: EvictedKeys, command: ClientCommand): void {
    this.#evicted = evicted;
    if (evicted.isActive) evicted.beforeCommand(command, this.#found);
  }
  readonly #found = (names: Set<string> | undefined): void => void (this.#existing = names);
  /** To be called after `begin`, if the log has other datacenters. */
  watch(uses: UseWatcher | undefined): void {
    const { command } = this.#request;
    if (uses === undefined || command.kind === CommandKind.Read || --uses.samplesLeft < 0) return;
    this.#onEffects = uses.begin(command);
  }
  /** `withCommand`: the keys of the command decide what its reply waits for. */
  keepRequest(withCommand: boolean): void {
    this.#isKept = true;
    if (this.#sample !== undefined) this.#sample.isRunning = false;
    if (!(this.#request instanceof BatchedRequest)) return;
    this.#request = withCommand ? this.#request.keep() : this.#batched.describe(this.#request);
  }
  override executed(reply: Reply | undefined, effects: EffectList): void {
    this.#sample?.executed(effects);
    this.#onEffects?.(effects);
    const evicted = this.#evicted;
    const incomplete = evicted?.isActive ? evicted.findIncomplete(effects, this.#existing) : undefined;
    this.#primary.executed(this.#from, this.#request, reply, effects, this.isLate);
    if (incomplete !== undefined) evicted!.complete(incomplete);
    this.#end();
  }
  failed(): void {
    this.#primary.failed(this.#from, this.#request);
    // The datastore may still answer a call that has timed out, so such a call can't be reused yet.
    if (!this.isLate) this.#end();
  }
  #end(): void {
    this.isAnswered = true;
    if (this.#isKept) this.#primary.release(this);
  }
}
