/** Plays a container engine on the machines of ../cluster/namespaces.ts. */
import { assertEquals } from "@std/assert";
import type { Machine } from "../cluster/machine.ts";
import { dataPath, distrolessProblem, DistrolessRoot, imagePlan, NONROOT } from "../distroless_root.ts";

const CONF_FILE = new URL("../../../conf/deploy/container.yml", import.meta.url).pathname;
const problem = distrolessProblem();
/** For the name of a test. Without the rights for the image, the program runs directly on the machines. */
export const IN_IMAGE = problem === undefined ? "in the image" : `without the image, which ${problem}`;

export class Containers implements AsyncDisposable {
  private constructor(readonly root: DistrolessRoot | undefined) {}

  static async create(): Promise<Containers> {
    const root = problem === undefined ? await DistrolessRoot.make() : undefined;
    if (root !== undefined) await Deno.mkdir(root.at("/var/run"));
    return new Containers(root);
  }

  /** A command of the image, as a line for `Machine`. By default, the one that starts the node. */
  line(command: readonly string[] = [...imagePlan.entrypoint, ...imagePlan.command]): string {
    assertEquals(command[0], imagePlan.entrypoint[0]);
    return command.slice(1).join(" ");
  }

  /** From now on, `dynomite` runs in the image on this machine, whose disk is the volume. */
  async install(
    machine: Machine,
    env: Readonly<Record<string, string>>,
    sysctls: Readonly<Record<string, string | number>> = {},
  ): Promise<Machine> {
    const lines = Object.entries(sysctls).map(([name, value]) =>
      `echo ${value} >/proc/sys/${name.replaceAll(".", "/")}`
    );
    await machine.shell(lines.join("\n"));
    if (this.root === undefined) return Object.assign(machine, { env: { DYNOMITE_CONF_FILE: CONF_FILE, ...env } });
    await Deno.chown(machine.disk, NONROOT, NONROOT);
    const volumes = { [dataPath]: machine.disk, "/etc/hosts": "/etc/hosts", "/var/run": "/run" };
    return Object.assign(machine, { program: this.root.commandWith(volumes, { ...imagePlan.env, ...env }) });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.root?.[Symbol.asyncDispose]();
  }
}
