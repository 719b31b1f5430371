import { assertEquals } from "@std/assert";
import { encode } from "../../../../../core/lib/bytes.ts";
import { secretArgs } from "../../../../../protocols/redis/protocol/mod.ts";
import { requestOf } from "../../../../support/redis_requests.ts";

function redacted(line: string): string {
  const words = line.split(" ");
  const secrets = secretArgs(requestOf(...words).command, words.map((word) => encode(word)));
  return words.map((word, index) => secrets.includes(index) ? "*" : word).join(" ");
}

Deno.test("secretArgs() returns the indexes of all passwords", () => {
  for (
    const [line, expected] of [
      ["AUTH hush", "AUTH *"],
      ["auth user hush", "auth * *"],
      ["HELLO 3", "HELLO 3"],
      ["HELLO 3 SETNAME x auth user hush", "HELLO 3 SETNAME x auth * *"],
      ["HELLO 3 AUTH user", "HELLO 3 AUTH *"],
      ["CONFIG SET requirepass hush", "CONFIG SET requirepass *"],
      ["CONFIG SET maxclients 5 RequirePass hush", "CONFIG SET maxclients 5 RequirePass *"],
      ["CONFIG GET requirepass", "CONFIG GET requirepass"],
      ["SET auth requirepass", "SET auth requirepass"],
    ] as const
  ) assertEquals(redacted(line), expected);
});
