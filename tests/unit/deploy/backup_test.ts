/** The services of the continuous backup use existing flags. */
import { assertEquals } from "@std/assert";
import { parse } from "@std/yaml";
import type { Deployment } from "kubernetes-models/apps/v1/Deployment";
import { readCommand } from "../../../conf/cli/shared/arguments.ts";
import { backupCommand } from "../../../conf/cli/transfer/backup_command.ts";
import unit from "../../../conf/deploy/dynomite-continuous-backup.service" with { type: "text" };
import { backupText } from "../../support/deploy/compose.ts";
import { container, manifests } from "../../support/deploy/manifests.ts";

Deno.test("systemd, Compose and Kubernetes start a backup agent", () => {
  const { spec } = manifests.find(({ kind }) => kind === "Deployment") as unknown as Deployment;
  const { image, args } = spec!.template.spec!.containers[0]!;
  assertEquals(image, container.image);
  const { command } = (parse(backupText) as { services: { backup: { command: string[] } } }).services.backup;
  const line = /^ExecStart=\S+ (.*) \$OPTIONS/m.exec(unit)![1]!.replace("${RETAIN}", /RETAIN=(\w+)/.exec(unit)![1]!);
  for (const [name, ...rest] of [args!, command, line.split(" ")]) {
    assertEquals([name, "follow" in readCommand(rest, backupCommand)], ["backup", true]);
  }
});
