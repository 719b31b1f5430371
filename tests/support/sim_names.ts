/** The name servers of a simulated world. */
import { type Clock, sleep } from "../../core/system/clock.ts";

/** When the resolver gives up on silent name servers. */
const TIMEOUT_MS = 20_000;

export class SimNames {
  /** The IP address that the name servers have for each name. */
  readonly records = new Map<string, string>();
  isHanging = false;
  readonly #machines = new Map<string, string>();

  /** Gives the machine of this name an IP address, and a record. */
  add(name: string, ip: string): void {
    this.records.set(name, ip);
    this.#machines.set(ip, name);
  }
  /** The name of the machine that has this IP address, whatever the records say. */
  machineAt(ip: string): string | undefined {
    return this.#machines.get(ip);
  }
  async lookUp(name: string, clock: Clock): Promise<readonly string[]> {
    const { isHanging } = this;
    await sleep(isHanging ? TIMEOUT_MS : 1, clock);
    if (isHanging) throw new Error("temporary failure in name resolution");
    return [this.records.get(name)!];
  }
}
