import { assertEquals } from "@std/assert";
import { encode } from "../../../../../../core/lib/bytes.ts";
import { Glob } from "../../../../../../core/lib/glob.ts";
import { SeededRandom } from "../../../../../../core/system/random.ts";
import { luaPattern, luaText } from "../../../../../../protocols/redis/effects/lua/literals.ts";
import { Lua } from "../../../../../../protocols/redis/engine/lua/interpreter.ts";

Deno.test("luaPattern() matches what the glob pattern matches", () => {
  const lua = new Lua();
  const random = new SeededRandom(1);
  const bytes = encode("aab*?[]^-\\%.z\xff");
  const text = (lengthMin: number, lengthMax: number) =>
    Uint8Array.from({ length: lengthMin + random.below(lengthMax) }, () => bytes[random.below(bytes.length)]!);
  for (let i = 0; i < 150; i++) {
    const pattern = text(0, 8);
    const texts = Array.from({ length: 20 }, (_, n) => n === 0 ? pattern : text(1, 6)).filter(({ length }) =>
      length > 0
    );
    const matches = texts.map((one) => `string.find(${luaText(one)}, ${luaPattern(pattern)}) and 1 or 0`);
    assertEquals(lua.load(encode(`return table.concat({${matches.join(",")}})`), "=test"), true);
    assertEquals(lua.call(0, 1), true);
    const glob = new Glob(pattern);
    const expected = texts.map((one) => glob.matches(one) ? 1 : 0).join("");
    assertEquals(lua.toText(-1), expected, `pattern ${pattern}`);
    lua.pop();
  }
});
