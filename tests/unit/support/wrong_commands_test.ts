import { assert, assertEquals } from "@std/assert";
import { SeededRandom } from "../../../core/system/random.ts";
import { Choose } from "../../../protocols/redis/oracle/generators/choose.ts";
import { EngineReference } from "../../../protocols/redis/oracle/reference.ts";
import { CANNOT_FAIL, LISTED } from "../../support/oracle/listed_mistakes.ts";
import { DATABASES, FIXTURE, withWrongArity, WrongCommands } from "../../support/oracle/wrong_commands.ts";

const wrong = new WrongCommands();
const { table } = wrong.commands.protocol;

Deno.test("WrongCommands has each command of the table that can fail when it runs, or a reason", () => {
  const missing = table.byName.values().filter(({ name, arity, subcommands, refusal, isOfModule }) => {
    const takesArguments = subcommands === undefined && arity !== name.split("|").length;
    // The engine has no modules, and a refused command never runs.
    return takesArguments && !isOfModule && refusal === undefined && !wrong.names.includes(name);
  }).map(({ name }) => Object.hasOwn(CANNOT_FAIL, name) ? name : name.replace(/^(cluster|sentinel)\|.*/, "$1|*"));
  assertEquals([...new Set(missing)].sort(), Object.keys(CANNOT_FAIL).sort());
  assertEquals(Object.keys(LISTED).filter((name) => !wrong.names.includes(name)), []);
});

Deno.test("WrongCommands.draw() returns a call that has the right arity, and fails", () => {
  const choose = new Choose(new SeededRandom(1));
  using engine = new EngineReference(wrong.commands, DATABASES);
  for (const line of Object.values(FIXTURE).flat()) engine.execute(line.split(" "));
  for (const name of wrong.names) {
    for (const args of LISTED[name] ?? [wrong.draw(name, choose)]) {
      assertEquals([wrong.commands.parse(args).command.name, engine.execute(args).type], [name, "-"], args.join(" "));
    }
  }
});

Deno.test("withWrongArity() returns a call of each command that has a limit on its arguments", () => {
  for (const row of wrong.rows) {
    const args = withWrongArity(row);
    if (args === undefined) assertEquals(row.arity, -row.name.split("|").length, row.name);
    else assert(wrong.commands.parse(args).command === table.wrongArity, row.name);
  }
});
