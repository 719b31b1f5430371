/** Random writes of Memcached, of all kinds. */
import type { Random } from "../../core/system/random.ts";

/** `call` sends a request, and returns the lines of its reply. The last of `keys` is only sent in base64. */
export async function randomItemWrite(
  random: Random,
  keys: readonly string[],
  call: (request: string) => Promise<string[]>,
  times: readonly number[] = [0, 0, 0, 1, 100, -1],
): Promise<string> {
  const of = <T>(...choices: readonly T[]) => choices[random.below(choices.length)]!;
  const some = (...flags: string[]) => flags.filter(() => random.below(3) === 0).map((flag) => ` ${flag}`).join("");
  const key = of(...keys.slice(0, -1));
  const binary = of("", " b");
  const metaKey = binary === "" ? key : btoa(of(...keys));
  const [time, number, quiet] = [of(...times), random.below(100), of("", "", " noreply")];
  const value = of(`${number}`, `${number}`, "text", "");
  const data = `\r\n${value}\r\n`;
  const casOf = async (name: string, flags: string) =>
    of("1", /c(\d+)/.exec((await call(`mg ${name} c${flags}\r\n`))[0]!)?.[1] ?? "2");
  const compare = async () => random.below(3) === 0 ? ` C${await casOf(metaKey, binary)}` : "";
  const writes: (() => string | Promise<string>)[] = [
    () =>
      `${
        of("set", "set", "add", "replace", "append", "prepend")
      } ${key} ${number} ${time} ${value.length}${quiet}${data}`,
    async () => `cas ${key} ${number} ${time} ${value.length} ${await casOf(key, "")}${quiet}${data}`,
    () => `${of("incr", "decr")} ${key} ${number}${quiet}\r\n`,
    () => of(`touch ${key} ${time}${quiet}\r\n`, `${of("gat", "gats")} ${time} ${key} ${keys[0]}\r\n`),
    () => of(`delete ${key}${quiet}\r\n`, `delete ${key}\r\n`, `delete ${key}\r\n`, "flush_all\r\n"),
    async () => {
      const flags = some(`T${time}`, `F${number}`, `M${of(..."EAPRS")}`, "I", "q", "c");
      return `ms ${metaKey} ${value.length}${binary}${flags}${await compare()}${data}`;
    },
    async () => `md ${metaKey}${binary}${some("I", `T${time}`, "q")}${await compare()}\r\n`,
    async () => {
      const flags = some(`N${of(...times)}`, `J${number}`, `D${number}`, `T${time}`, `M${of(..."I+D-")}`, "v", "q");
      return `ma ${metaKey}${binary}${flags}${await compare()}\r\n`;
    },
    () => `mg ${metaKey}${binary}${some(`N${of(...times)}`, `T${time}`, "R30", "v", "q")}\r\n`,
  ];
  return await of(...writes)();
}
