/**
 * The text of conf.ts. The compiler could infer `Conf` from the table of options, but programs that use the package get
 * only types that are written out.
 */
import type { Option } from "../../option.ts";
import { optionRows } from "../../schema.ts";
import { wrap } from "../../wrap.ts";

const WIDTH = 120;

export function describeConfType(): string {
  const fields = optionRows.filter(([, { notice }]) => notice === undefined).map(([field, option]) => {
    const lines = wrap(`\`${option.key}\`: ${option.doc}`, WIDTH - "   * ".length);
    const comment = ["/**", ...lines.map((line) => ` * ${line}`), " */"].map((line) => `  ${line}\n`).join("");
    return `${comment}  readonly ${field}: ${typeOf(option)};\n`;
  });
  return `// deno-fmt-ignore-file
// \`deno task docs\` writes this file from the options of schema.ts.
import type { Consistency } from "../core/consistency.ts";
import type { OutputLimits } from "../core/output_limits.ts";
import type { Address } from "../core/system/transport.ts";
import type { DataStoreAddress, SeedAddress } from "./value_types.ts";

/** A complete, valid configuration: one field per option that isn't deprecated. */
export type Conf = {
  /** The name at the top of the file, usually \`dyn_o_mite\`. The statistics use it as a key. */
  readonly poolName: string;
  /** All entries of \`servers\`, if it has several: one for each worker. \`server\` is the first. */
  readonly workerServers?: readonly DataStoreAddress[] | undefined;
${fields.join("")}};

/** The values parsed so far. Fields with an invalid value are missing. */
export type Values = { [F in keyof Conf]?: Conf[F] };
`;
}

function typeOf({ type: { typeName }, shape, required, default: preset }: Option<unknown>): string {
  if (shape === "list") return `readonly ${typeName}[]`;
  return required || preset !== undefined ? `${typeName}` : `${typeName} | undefined`;
}
