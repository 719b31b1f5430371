/** Renders the Helm chart. As a program, it writes the plain manifests of conf/deploy. */
import { fileURLToPath } from "node:url";
import { decode } from "../../core/lib/bytes.ts";

export const DEPLOY = fileURLToPath(new URL("../deploy/", import.meta.url));
export const MANIFESTS: readonly string[] = [
  ...["account", "disruption", "network", "nodes", "services"].map((name) => `kubernetes/${name}.yaml`),
  "backup-cronjob.yaml",
  "continuous-backup.yaml",
  "restore-job.yaml",
];
const HEADER =
  "# Generated from conf/deploy/chart by `deno task manifests`. In your copy, set the name of your image.\n";

/** Throws Helm's error. */
export async function render(...flags: readonly string[]): Promise<string> {
  const args = ["template", "dynomite-db", `${DEPLOY}chart`, ...flags];
  const { success, stdout, stderr } = await new Deno.Command("helm", { args }).output();
  if (!success) throw new Error(decode(stderr));
  return decode(stdout);
}

export async function renderManifest(path: string): Promise<string> {
  const backups = "--set=backup.nightly=true,backup.continuous=true,backup.restore=true";
  const text = await render(backups, `--show-only=templates/${path.replace("kubernetes/", "")}`);
  const documents = text.split(/^---\n# Source: .*\n/m).slice(1).map((document) => `${document.trim()}\n`);
  return HEADER + documents.join("---\n");
}

if (import.meta.main) {
  for (const path of MANIFESTS) await Deno.writeTextFile(DEPLOY + path, await renderManifest(path));
}
