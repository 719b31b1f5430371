import { assert, assertEquals } from "@std/assert";
import { routes } from "../../../../core/admin/routes.ts";

Deno.test("routes have unique paths, and those for anyone change nothing", () => {
  const paths = routes.map(({ path }) => path);
  assertEquals(new Set(paths).size, paths.length);
  for (const { path, access, changes, doc } of routes) {
    assert(path.startsWith("/") && doc.endsWith("."), path);
    if (access === "anyone") assert(!changes, path);
  }
});

Deno.test("routes are open to anyone only if load balancers, monitoring or client libraries need them", () => {
  const paths = routes.filter(({ access }) => access === "anyone").map(({ path }) => path);
  const allowed = [
    "/",
    "/info",
    "/ping",
    "/metrics",
    "/healthz",
    "/readyz",
    "/safe_to_stop",
    "/cluster_describe",
    "/REST/v1/admin/cluster_describe",
    "/REST/v1/admin/get_seeds",
  ];
  assertEquals(paths.filter((path) => !allowed.includes(path)), []);
});
