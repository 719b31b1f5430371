/**
 * Histograms of the requests that this node sends to one kind of upstream: the datastore, peers of this datacenter, or
 * peers of others. All links to it record here. A request waits in the in-queue until it is sent, then in the out-queue
 * until it is answered:
 *
 *     send() --- in-queue: queueWaitUs ---> socket --- out-queue: latencyUs ---> reply
 *
 * Times are in microseconds. Queue lengths are those of one link; they are recorded when it sends a batch of requests:
 * the in-queue before, the out-queue after.
 */
import { Histogram } from "./histogram.ts";

/** @internal */
export class HopStats {
  readonly latencyUs: Histogram = new Histogram();
  readonly queueWaitUs: Histogram = new Histogram();
  readonly inQueue: Histogram = new Histogram();
  readonly outQueue: Histogram = new Histogram();

  get histograms(): readonly Histogram[] {
    return [this.latencyUs, this.queueWaitUs, this.inQueue, this.outQueue];
  }
}
