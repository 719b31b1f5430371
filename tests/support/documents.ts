/** The project's documents and what tests need of them: sections, code blocks, commands with their output, links. */
import readme from "../../README.md" with { type: "text" };
import changelog from "../../CHANGELOG.md" with { type: "text" };
import contributing from "../../CONTRIBUTING.md" with { type: "text" };
import security from "../../SECURITY.md" with { type: "text" };
import conf from "../../conf/README.md" with { type: "text" };
import deploy from "../../conf/deploy/README.md" with { type: "text" };
import ring from "../../conf/cli/ring/README.md" with { type: "text" };
import transfer from "../../conf/cli/transfer/README.md" with { type: "text" };
import core from "../../core/README.md" with { type: "text" };
import admin from "../../core/admin/README.md" with { type: "text" };
import replication from "../../core/replication/README.md" with { type: "text" };
import protocol from "../../core/replication/PROTOCOL.md" with { type: "text" };
import gossip from "../../gossip/README.md" with { type: "text" };
import protocols from "../../protocols/README.md" with { type: "text" };
import redis from "../../protocols/redis/README.md" with { type: "text" };
import redisSuite from "../redis_suite/README.md" with { type: "text" };
import bench from "../bench/README.md" with { type: "text" };

/** Every document by its path in the repository. */
export const documents: Readonly<Record<string, string>> = {
  "README.md": readme,
  "CHANGELOG.md": changelog,
  "CONTRIBUTING.md": contributing,
  "SECURITY.md": security,
  "conf/README.md": conf,
  "conf/deploy/README.md": deploy,
  "conf/cli/ring/README.md": ring,
  "conf/cli/transfer/README.md": transfer,
  "core/README.md": core,
  "core/admin/README.md": admin,
  "core/replication/README.md": replication,
  "core/replication/PROTOCOL.md": protocol,
  "gossip/README.md": gossip,
  "protocols/README.md": protocols,
  "protocols/redis/README.md": redis,
  "tests/bench/README.md": bench,
  "tests/redis_suite/README.md": redisSuite,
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
    const fence = /^```(\w*)$/.exec(text);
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
    text.split(/^\$ /m).slice(1).map((part) => {
      const [command = "", ...output] = part.trimEnd().split("\n");
      return { command, output: output.join("\n") };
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
