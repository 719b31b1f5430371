/** Stands for the primary of a request whose keys are in several shards. */
import type { BlockedRequest } from "../../pipeline/blocked_request.ts";
import type { Consistency } from "../../pipeline/consistency.ts";
import type { DedicatedLink, Replica } from "../../contracts/replica.ts";
import type { ReplySink } from "../../pipeline/reply.ts";
import type { Request } from "../../pipeline/request.ts";
import { nameAtHome } from "../log_router.ts";
import { LogWatches } from "../log_watches.ts";
import type { SpanParts } from "./ranges.ts";
import { SpanningBlock } from "./spanning_block.ts";
import { pass, runSpanning } from "./spanning_request.ts";

export class SpanningPrimary implements Replica {
  readonly up = true;

  constructor(readonly parts: SpanParts, readonly level: Consistency) {}

  get name(): string {
    return nameAtHome("the primaries of the keys", this.parts.router);
  }
  send(request: Request, sink: ReplySink, target: number): void {
    runSpanning(this.parts, request.copy(), this.level).then((outcome) => pass(outcome, sink, target));
  }
  openLink(): DedicatedLink {
    return new LogWatches(this.parts, this.level);
  }
  block(request: Request, sink: ReplySink, target: number): BlockedRequest {
    const blocked = new SpanningBlock(this.parts, this.level);
    void blocked.run(request, sink, target);
    return blocked;
  }
}
