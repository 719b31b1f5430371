/** Writes the configuration files of a cluster to a folder. */
import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { createFolder, denoFileSystem } from "../../core/system/deno_file_system.ts";
import { messageOf } from "../../core/system/logger.ts";
import { ConfError } from "../options/conf_error.ts";
import { findOption } from "../options/schema.ts";
import { exists, readTextFile } from "../options/text_file.ts";
import { boolean } from "../options/value_types.ts";
import { createCertificates, withCertificate } from "./certificates.ts";
import { clusterFiles, fileNameOf } from "./files.ts";
import { ClusterError, type ClusterRequest, type ClusterSetting, planCluster, type PlannedNode } from "./plan.ts";

export interface WrittenNode extends PlannedNode {
  readonly path: string;
}

/**
 * Creates `folder` if necessary. Never overwrites a file, which may have been edited: if one exists, nothing is
 * written.
 *
 * @throws {ClusterError} if the request is invalid or a file can't be written.
 */
export async function writeCluster(request: ClusterRequest, folder: string): Promise<readonly WrittenNode[]> {
  const settings = [...request.settings ?? [], ...needsSecret(request) ? [newSecret()] : []];
  const planned = planCluster({ ...request, settings });
  const nodes = request.hasTls ? planned.map(withCertificate) : planned;
  const certificates = request.hasTls ? await createCertificates(nodes) : {};
  try {
    createFolder(folder);
    for (const name of [...nodes.map(fileNameOf), ...Object.keys(certificates)]) {
      const path = `${folder}/${name}`;
      if (exists(path)) {
        throw new ClusterError(`${path}: already exists; expected a folder without the files of a cluster`);
      }
    }
    const create = (name: string, text: string, isSecret = false) =>
      writeFile(`${folder}/${name}`, text, { flag: "wx", mode: isSecret ? 0o600 : 0o644, flush: true });
    for (const [name, text] of Object.entries(certificates)) await create(name, text, name.endsWith(".key"));
    const hasSecret = settings.some(({ key }) => findOption(key)?.[1].secret);
    for (const { name, text } of clusterFiles(nodes)) await create(name, text, hasSecret);
    denoFileSystem.flushFolder(folder);
    return nodes.map((node) => ({ ...node, path: `${folder}/${fileNameOf(node)}` }));
  } catch (error) {
    if (error instanceof ClusterError) throw error;
    if (error instanceof ConfError) {
      // Without line numbers, since the file wasn't written. Most nodes have the same problems.
      const problems = error.problems.map(({ key, text }) => `${key}: ${text}`);
      throw new ClusterError([...new Set(problems)].join("\n"));
    }
    throw new ClusterError(`${folder}: ${messageOf(error)}`);
  }
}

/** False if the request chooses another way for the nodes to recognize each other. */
function needsSecret({ hasTls, settings = [] }: ClusterRequest): boolean {
  const chooses = ({ key, value }: ClusterSetting) =>
    key === "secret" || key === "tls_ca_file" || (key === "allow_c_peers" && boolean.parse(value) === true) ||
    (key === "secure_server_option" && value.toLowerCase() !== "none");
  return !hasTls && !settings.some(chooses);
}
function newSecret(): ClusterSetting {
  return { key: "secret", value: randomBytes(20).toString("hex") };
}

/** The value of `--hosts`. `@FILE` stands for the hosts in a file, one per line; `#` starts a comment. */
export async function readHosts(value: string | undefined): Promise<string | undefined> {
  if (!value?.startsWith("@")) return value;
  const path = value.slice(1);
  try {
    const text = await readTextFile(path);
    return text.split(/\r\n?|\n/).map((line) => line.replace(/#.*/, "").trim()).filter((line) => line !== "").join(",");
  } catch (error) {
    throw new ClusterError(`--hosts: file ${path}: ${messageOf(error)}`);
  }
}
