import { assertEquals } from "@std/assert";
import { CommandTable } from "../../../../../protocols/redis/commands/command_table.ts";
import { analyze } from "../../../../../protocols/redis/effects/scripts.ts";

Deno.test("analyze() takes a script for simple only if its keys are the declared ones", () => {
  const cases = [
    ["return redis.call('INCR', KEYS[1])", true],
    ["return redis.call('SET', KEYS[1] , #KEYS)", true],
    ["return redis.call('INCR', KEYS[1] .. ':count')", false],
    ["return redis.call('INCR', KEYS[1]:upper())", false],
    ["return redis.call('INCR', KEYS[1] or ARGV[1])", false],
    ["table.insert(KEYS, ARGV[1]) return redis.call('INCR', KEYS[1])", false],
  ] as const;
  const table = new CommandTable();
  for (const [text, isSimple] of cases) assertEquals(analyze(text, table).isSimple, isSimple, text);
});
