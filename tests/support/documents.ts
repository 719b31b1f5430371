/** The project's documents and what tests need of them: sections, code blocks, commands with their output, links. */
import readme from "../../README.md" with { type: "text" };
import changelog from "../../CHANGELOG.md" with { type: "text" };
import contributing from "../../CONTRIBUTING.md" with { type: "text" };
import security from "../../SECURITY.md" with { type: "text" };
import index from "../../docs/README.md" with { type: "text" };
import deploymentsStatic from "../../docs/deployments/static.md" with { type: "text" };
import startConfiguration from "../../docs/start/configuration.md" with { type: "text" };
import conceptsCluster from "../../docs/concepts/cluster.md" with { type: "text" };
import conceptsAvailability from "../../docs/concepts/availability.md" with { type: "text" };
import conceptsComparison from "../../docs/concepts/comparison.md" with { type: "text" };
import conceptsGuarantees from "../../docs/concepts/guarantees.md" with { type: "text" };
import conceptsConsistency from "../../docs/concepts/consistency.md" with { type: "text" };
import conceptsMap from "../../docs/concepts/map.md" with { type: "text" };
import conceptsRegions from "../../docs/concepts/regions.md" with { type: "text" };
import conceptsHomes from "../../docs/concepts/homes.md" with { type: "text" };
import conceptsDatacenters from "../../docs/concepts/datacenters.md" with { type: "text" };
import deploymentsExternalDatastores from "../../docs/deployments/external-datastores.md" with { type: "text" };
import conceptsEmbeddedEngine from "../../docs/concepts/embedded-engine.md" with { type: "text" };
import deploymentsLeaderless from "../../docs/deployments/leaderless.md" with { type: "text" };
import clientsConnect from "../../docs/clients/connect.md" with { type: "text" };
import clientsFrameworks from "../../docs/clients/frameworks.md" with { type: "text" };
import clientsFeatures from "../../docs/clients/features.md" with { type: "text" };
import clientsEmbedding from "../../docs/clients/embedding.md" with { type: "text" };
import operateInstall from "../../docs/operate/install.md" with { type: "text" };
import operateKubernetes from "../../docs/operate/kubernetes.md" with { type: "text" };
import operateAlerts from "../../docs/operate/alerts.md" with { type: "text" };
import operateSizing from "../../docs/operate/sizing.md" with { type: "text" };
import deploymentsWorkers from "../../docs/deployments/workers.md" with { type: "text" };
import operateSecurity from "../../docs/operate/security.md" with { type: "text" };
import operateSettings from "../../docs/operate/settings.md" with { type: "text" };
import operateStatus from "../../docs/operate/status.md" with { type: "text" };
import operateMonitoring from "../../docs/operate/monitoring.md" with { type: "text" };
import operateFailures from "../../docs/operate/failures.md" with { type: "text" };
import operateTorture from "../../docs/operate/torture.md" with { type: "text" };
import operateResize from "../../docs/operate/resize.md" with { type: "text" };
import operateDisasters from "../../docs/operate/disasters.md" with { type: "text" };
import operateBackup from "../../docs/operate/backup.md" with { type: "text" };
import operateContinuousBackup from "../../docs/operate/continuous-backup.md" with { type: "text" };
import operateRestore from "../../docs/operate/restore.md" with { type: "text" };
import operateProduction from "../../docs/operate/production.md" with { type: "text" };
import startCluster from "../../docs/start/cluster.md" with { type: "text" };
import operateKeepTogether from "../../docs/operate/keep-together.md" with { type: "text" };
import operateImport from "../../docs/operate/import.md" with { type: "text" };
import operateReplicas from "../../docs/operate/replicas.md" with { type: "text" };
import operateUpgrade from "../../docs/operate/upgrade.md" with { type: "text" };
import operateFromCDynomite from "../../docs/operate/from-c-dynomite.md" with { type: "text" };
import referenceOptions from "../../docs/reference/options.md" with { type: "text" };
import referenceCli from "../../docs/reference/cli.md" with { type: "text" };
import referenceGlossary from "../../docs/reference/glossary.md" with { type: "text" };
import referenceHttp from "../../docs/reference/http.md" with { type: "text" };
import referenceRedis from "../../docs/reference/redis.md" with { type: "text" };
import referenceMemcached from "../../docs/reference/memcached.md" with { type: "text" };
import referenceLimits from "../../docs/reference/limits.md" with { type: "text" };
import referenceBenchmarks from "../../docs/reference/benchmarks.md" with { type: "text" };
import internalsArchitecture from "../../docs/internals/architecture.md" with { type: "text" };
import internalsMessages from "../../docs/internals/messages.md" with { type: "text" };
import internalsEviction from "../../docs/internals/eviction.md" with { type: "text" };
import internalsTime from "../../docs/internals/time.md" with { type: "text" };
import internalsFeed from "../../docs/internals/feed.md" with { type: "text" };
import internalsHealth from "../../docs/internals/health.md" with { type: "text" };
import internalsStalls from "../../docs/internals/stalls.md" with { type: "text" };
import internalsState from "../../docs/internals/state.md" with { type: "text" };
import internalsHomes from "../../docs/internals/homes.md" with { type: "text" };
import internalsFailover from "../../docs/internals/failover.md" with { type: "text" };
import internalsResidency from "../../docs/internals/residency.md" with { type: "text" };
import internalsLog from "../../docs/internals/log.md" with { type: "text" };
import internalsPlacement from "../../docs/internals/placement.md" with { type: "text" };
import internalsRingChanges from "../../docs/internals/ring-changes.md" with { type: "text" };
import internalsDatacenters from "../../docs/internals/datacenters.md" with { type: "text" };
import internalsTesting from "../../docs/internals/testing.md" with { type: "text" };
import internalsScripts from "../../docs/internals/scripts.md" with { type: "text" };
import clientsScripts from "../../docs/clients/scripts.md" with { type: "text" };
import internalsTransactions from "../../docs/internals/transactions.md" with { type: "text" };
import internalsBenchmarking from "../../docs/internals/benchmarking.md" with { type: "text" };
import coreReadme from "../../core/README.md" with { type: "text" };
import replicationReadme from "../../core/replication/README.md" with { type: "text" };
import protocolsRedisReadme from "../../protocols/redis/README.md" with { type: "text" };
import testsRedisSuiteReadme from "../redis_suite/README.md" with { type: "text" };

/** Every document by its path in the repository. */
export const documents: Readonly<Record<string, string>> = {
  "README.md": readme,
  "CHANGELOG.md": changelog,
  "CONTRIBUTING.md": contributing,
  "SECURITY.md": security,
  "docs/README.md": index,
  "docs/deployments/static.md": deploymentsStatic,
  "docs/start/configuration.md": startConfiguration,
  "docs/concepts/cluster.md": conceptsCluster,
  "docs/concepts/availability.md": conceptsAvailability,
  "docs/concepts/comparison.md": conceptsComparison,
  "docs/concepts/guarantees.md": conceptsGuarantees,
  "docs/concepts/consistency.md": conceptsConsistency,
  "docs/concepts/map.md": conceptsMap,
  "docs/concepts/datacenters.md": conceptsDatacenters,
  "docs/concepts/regions.md": conceptsRegions,
  "docs/concepts/homes.md": conceptsHomes,
  "docs/deployments/external-datastores.md": deploymentsExternalDatastores,
  "docs/concepts/embedded-engine.md": conceptsEmbeddedEngine,
  "docs/deployments/leaderless.md": deploymentsLeaderless,
  "docs/clients/connect.md": clientsConnect,
  "docs/clients/frameworks.md": clientsFrameworks,
  "docs/clients/features.md": clientsFeatures,
  "docs/clients/embedding.md": clientsEmbedding,
  "docs/operate/install.md": operateInstall,
  "docs/operate/kubernetes.md": operateKubernetes,
  "docs/operate/alerts.md": operateAlerts,
  "docs/operate/sizing.md": operateSizing,
  "docs/deployments/workers.md": deploymentsWorkers,
  "docs/operate/security.md": operateSecurity,
  "docs/operate/settings.md": operateSettings,
  "docs/operate/status.md": operateStatus,
  "docs/operate/monitoring.md": operateMonitoring,
  "docs/operate/failures.md": operateFailures,
  "docs/operate/torture.md": operateTorture,
  "docs/operate/resize.md": operateResize,
  "docs/operate/disasters.md": operateDisasters,
  "docs/operate/backup.md": operateBackup,
  "docs/operate/continuous-backup.md": operateContinuousBackup,
  "docs/operate/restore.md": operateRestore,
  "docs/operate/production.md": operateProduction,
  "docs/start/cluster.md": startCluster,
  "docs/operate/keep-together.md": operateKeepTogether,
  "docs/operate/import.md": operateImport,
  "docs/operate/replicas.md": operateReplicas,
  "docs/operate/upgrade.md": operateUpgrade,
  "docs/operate/from-c-dynomite.md": operateFromCDynomite,
  "docs/reference/options.md": referenceOptions,
  "docs/reference/cli.md": referenceCli,
  "docs/reference/glossary.md": referenceGlossary,
  "docs/reference/http.md": referenceHttp,
  "docs/reference/redis.md": referenceRedis,
  "docs/reference/memcached.md": referenceMemcached,
  "docs/reference/limits.md": referenceLimits,
  "docs/reference/benchmarks.md": referenceBenchmarks,
  "docs/internals/architecture.md": internalsArchitecture,
  "docs/internals/eviction.md": internalsEviction,
  "docs/internals/feed.md": internalsFeed,
  "docs/internals/time.md": internalsTime,
  "docs/internals/health.md": internalsHealth,
  "docs/internals/messages.md": internalsMessages,
  "docs/internals/stalls.md": internalsStalls,
  "docs/internals/state.md": internalsState,
  "docs/internals/homes.md": internalsHomes,
  "docs/internals/failover.md": internalsFailover,
  "docs/internals/residency.md": internalsResidency,
  "docs/internals/log.md": internalsLog,
  "docs/internals/ring-changes.md": internalsRingChanges,
  "docs/internals/placement.md": internalsPlacement,
  "docs/internals/datacenters.md": internalsDatacenters,
  "docs/internals/testing.md": internalsTesting,
  "docs/internals/scripts.md": internalsScripts,
  "docs/clients/scripts.md": clientsScripts,
  "docs/internals/transactions.md": internalsTransactions,
  "docs/internals/benchmarking.md": internalsBenchmarking,
  "core/README.md": coreReadme,
  "core/replication/README.md": replicationReadme,
  "protocols/redis/README.md": protocolsRedisReadme,
  "tests/redis_suite/README.md": testsRedisSuiteReadme,
};

export interface Block {
  /** The word after the opening fence: `sh`, `yaml`, `console`. */
  readonly language: string;
  readonly text: string;
}

export interface Section {
  readonly heading: string;
  readonly blocks: readonly Block[];
  /** Everything outside the blocks. */
  readonly prose: string;
}

/** A `$ command` of a console block with the output shown below it. */
export interface Example {
  /** The name in front of the prompt, as in `a$ command`, if the block uses several machines. */
  readonly machine?: string;
  readonly command: string;
  readonly output: string;
}

export function sectionsOf(markdown: string): readonly Section[] {
  const sections: { heading: string; blocks: Block[]; prose: string }[] = [{ heading: "", blocks: [], prose: "" }];
  let open: { language: string; lines: string[]; indent: number } | undefined;
  for (const line of markdown.split("\n")) {
    const section = sections.at(-1)!;
    // A block in a list item is indented like the item.
    const text = open === undefined ? line.trimStart() : line.slice(open.indent);
    const fence = /^```(\w*)(?: ignore)?$/.exec(text);
    if (open !== undefined && fence) {
      section.blocks.push({ language: open.language, text: open.lines.join("\n") });
      open = undefined;
    } else if (open !== undefined) {
      open.lines.push(text);
    } else if (fence) {
      open = { language: fence[1]!, lines: [], indent: line.length - text.length };
    } else if (/^#+ /.test(line)) {
      sections.push({ heading: line.replace(/^#+ /, ""), blocks: [], prose: "" });
    } else {
      section.prose += `${line}\n`;
    }
  }
  return sections;
}

export function blocksOf(markdown: string): readonly Block[] {
  return sectionsOf(markdown).flatMap(({ blocks }) => blocks);
}

/** The commands of the console blocks, in order. */
export function examplesOf(blocks: readonly Block[]): readonly Example[] {
  return blocks.filter(({ language }) => language === "console").flatMap(({ text }) =>
    text.split(/^(?=[a-z]?\$ )/m).map((part) => {
      const [, machine, command, output] = /^([a-z])?\$ (.*)\n?([^]*)$/.exec(part.trimEnd())!;
      return { machine, command: command!, output: output! };
    })
  );
}

/**
 * The arguments of a command that runs this program, in each form that the documents use; undefined for other commands.
 */
export function programArguments(command: string): readonly string[] | undefined {
  const match = /^(?:(?:\S*\/)?dynomite|(?:npx -y )?deno task start)(?: (.*))?$/.exec(command);
  return match === null ? undefined : (match[1] ?? "").split(" ").filter((word) => word !== "");
}

export interface Link {
  /** In the repository. */
  readonly path: string;
  /** The part after `#`, if any. */
  readonly anchor: string | undefined;
}

/** The relative links of a document, images included. */
export function linksOf(path: string): readonly Link[] {
  const prose = sectionsOf(documents[path]!).map((section) => section.prose).join("\n");
  const targets = [...prose.matchAll(/\]\(([^)\s]+)\)/g)].map(([, target]) => target!);
  return targets.filter((target) => !/^\w+:/.test(target)).map((target) => {
    const [file = "", anchor] = target.split("#");
    const { pathname } = new URL(file === "" ? `/${path}` : file, `file:///${path}`);
    return { path: pathname.slice(1), anchor };
  });
}

/** The anchors that GitHub gives to the headings of a document. */
export function anchorsOf(path: string): ReadonlySet<string> {
  const anchors = new Set<string>();
  for (const { heading } of sectionsOf(documents[path]!)) {
    const anchor = heading.toLowerCase().replaceAll(/[^\p{L}\p{N}\s_-]/gu, "").replaceAll(/\s/g, "-");
    let unique = anchor;
    for (let n = 1; anchors.has(unique); n++) unique = `${anchor}-${n}`;
    anchors.add(unique);
  }
  return anchors;
}
