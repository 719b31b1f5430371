/** `dynomite torture --layout production --workers 2`. */
import { productionLayout } from "../../conf/tools/torture/production_layout.ts";
import { assertSurvives } from "../support/torture.ts";

Deno.test(
  "Torture finds every write of the checklist's cluster with workers",
  { ignore: Deno.build.os !== "linux" },
  async () => {
    await assertSurvives((options) => productionLayout({ ...options, workers: 2 }), [
      { kind: "freeze", nodes: [0] },
      { kind: "cut", from: [1], to: [0, 2], isOneWay: false },
      { kind: "power", nodes: [2] },
    ]);
  },
);
