import { assertEquals } from "@std/assert";
import {
  Change,
  type CopyCase,
  judgeCopy,
  type Verdict,
} from "../../../../../../core/replication/replica/datacenters/copy_rules.ts";

const { None, Unknown, Perhaps, Likely, Logged, Lost } = Change;
const lost = { canReplay: false };
const cache = { isCache: true };

const rows: [here: Change, there: Change, facts: Partial<CopyCase>, verdict: Verdict][] = [
  [None, Lost, { home: "here" }, "keep"],
  [Lost, None, { home: "away", ...lost }, "adopt"],
  [None, None, {}, "adopt"],
  [None, None, { lacksThird: true }, "keep"],
  [None, Logged, { lacksThird: true }, "adopt"],
  [None, Unknown, cache, "adopt"],
  [Logged, None, {}, "adopt"],
  [Logged, Lost, {}, "adopt"],
  [Unknown, None, lost, "keep"],
  [Lost, None, { ...lost, ...cache }, "keep"],
  [Logged, Logged, cache, "adopt"],
  [Logged, Lost, cache, "drop"],
  [Logged, Unknown, cache, "drop"],
  [Lost, Logged, { ...lost, ...cache }, "drop"],
  [Unknown, Perhaps, { ...lost, isFirst: true }, "adopt"],
  [Perhaps, Unknown, lost, "keep"],
  [Likely, Lost, { ...lost, isFirst: true }, "adopt"],
  [Lost, Logged, lost, "keep"],
  [Lost, Lost, { ...lost, isFirst: true }, "keep"],
  [Lost, Lost, lost, "adopt"],
];

Deno.test("judgeCopy() adopts a value unless that loses a change", () => {
  for (const [here, there, facts, verdict] of rows) {
    const all = {
      home: undefined,
      canReplay: true,
      lacksThird: false,
      isCache: false,
      isFirst: false,
      here,
      there,
      ...facts,
    };
    assertEquals(judgeCopy(all), verdict, JSON.stringify(all));
  }
});

Deno.test("judgeCopy() keeps exactly one of two values whose datacenters have both lost entries", () => {
  for (const here of [Unknown, Perhaps, Likely, Logged, Lost]) {
    for (const there of [Unknown, Perhaps, Likely, Logged, Lost]) {
      const facts = { home: undefined, canReplay: false, lacksThird: false, isCache: false };
      const first = judgeCopy({ ...facts, here, there, isFirst: true });
      const second = judgeCopy({ ...facts, here: there, there: here, isFirst: false });
      assertEquals([first, second].sort(), ["adopt", "keep"]);
    }
  }
});
