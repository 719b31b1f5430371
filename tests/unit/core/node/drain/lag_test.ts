import { assertEquals } from "@std/assert";
import { whyLagging } from "../../../../../core/node/drain/lag.ts";

Deno.test("whyLagging() counts an unreachable datacenter only on the smaller side of a cut", () => {
  const linked = (name: string, ms: number) => ({ name, ms, isCut: false, isResting: false });
  const cut = (name: string, ms = 9000) => ({ name, ms, isCut: true, isResting: false });
  const silent = "hasn't reached eu for 9.0 s";
  for (
    const [others, home, expected] of [
      [[], undefined, undefined],
      [[linked("eu", 5000)], "eu", undefined],
      [[linked("eu", 5100), linked("ap", 7000)], "us", "is 7.0 s behind ap"],
      [[cut("eu"), linked("ap", 0)], "eu", undefined],
      [[cut("eu"), linked("ap", 6000)], "eu", "is 6.0 s behind ap"],
      [[cut("eu"), cut("ap", 8000)], "us", silent],
      [[cut("eu", 4000), cut("ap", 4000)], "eu", undefined],
      [[cut("eu")], undefined, undefined],
      [[cut("eu")], "us", undefined],
      [[cut("eu")], "eu", silent],
      [[cut("eu"), { ...cut("ap"), isResting: true }], "us", undefined],
      [[cut("eu"), { ...linked("ap", 0), isResting: true }], "eu", silent],
    ] as const
  ) {
    const text = expected && `this datacenter ${expected}; max_lag is 5.0 s`;
    assertEquals(whyLagging(5000, others, home), text, JSON.stringify([others, home]));
  }
});
