/** The values of options as text, such as the settings that CONFIG GET returns. */
import type { Setting } from "../../core/frontend/node_view.ts";
import type { Option } from "./option.ts";
import { type Conf, optionRows } from "./schema.ts";

/** The unit to write after a value, with a leading space. */
export function unitOf({ type: { unit } }: Option<unknown>): string {
  return unit === undefined ? "" : ` ${unit}`;
}

/** The options and values that CONFIG GET returns; secrets are left out. */
export function describeConf(conf: Conf): readonly Setting[] {
  const values = conf as unknown as Record<string, unknown>;
  return optionRows.filter(([, option]) => option.notice === undefined && !option.secret).map(([field, option]) => ({
    name: option.key,
    value: (field === "server" ? conf.workerServers ?? [conf.server] : [values[field]])
      .flatMap((value) => formatField(option, value)).join(" "),
  }));
}

/** A field of `Conf` as a file has it: the only string, or one string per item of a list. */
export function formatField(option: Option<unknown>, value: unknown): readonly string[] {
  if (value === undefined) return [];
  if (option.shape === "list") return (value as unknown[]).map((item) => option.type.format(item));
  return [option.type.format(value)];
}
