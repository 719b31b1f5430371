import type { Descriptor } from "../../core/system/transport.ts";
import { MemoryNetwork } from "./memory_transport.ts";

/** A network whose process has few file descriptors. The test itself takes those of connections. */
export class LimitedNetwork extends MemoryNetwork {
  constructor(public free: number) {
    super();
  }

  holdDescriptor(): Descriptor {
    if (this.free <= 0) throw Object.assign(new Error("Too many open files"), { code: "EMFILE" });
    this.free--;
    return { close: () => void this.free++ };
  }
}
