import { assertEquals, assertStringIncludes } from "@std/assert";
import { type AccessRules, basicLogin, proofOf, refusalOf } from "../../../../core/admin/access.ts";

const open = { adminToken: undefined, isAdministrator: () => true };
const own = { guard: open, secrets: ["the nodes' secret"], hostNames: ["db7", "0.0.0.0"] };
const withToken = { ...own, guard: { ...open, adminToken: "s3cret" } };
const read = { access: "operator" } as const;
const change = { access: "operator", changes: true } as const;

function status(
  route: Parameters<typeof refusalOf>[0],
  headers: Record<string, string>,
  { rules = own, address = "127.0.0.1" }: { rules?: AccessRules; address?: string } = {},
): number | undefined {
  return refusalOf(route, { address, headers: new Headers(headers) }, rules)?.status;
}

Deno.test("refusalOf() without a token restricts remote callers to routes for anyone, and mentions admin_token", () => {
  const address = "10.1.2.3";
  assertEquals(status({ access: "anyone" }, {}, { address }), undefined);
  assertEquals(status(read, {}, { address }), 403);
  assertEquals(status({ access: "page" }, {}, { address }), 403);
  assertEquals(status(change, {}, { address }), 403);
  assertEquals(status(change, {}), undefined);
  const refusal = refusalOf(read, { address, headers: new Headers() }, own);
  assertStringIncludes(refusal?.reason ?? "", "admin_token");
});

Deno.test("refusalOf() treats requests forwarded by a proxy on this machine as remote", () => {
  assertEquals(status(read, { "x-forwarded-for": "10.1.2.3" }), 403);
  assertEquals(status(read, { forwarded: "for=10.1.2.3" }), 403);
  assertEquals(status(read, { "x-real-ip": "10.1.2.3" }), 403);
  assertEquals(status(read, { via: "1.1 proxy" }), 403);
});

Deno.test("refusalOf() with a token requires it from every caller", () => {
  for (const address of ["127.0.0.1", "10.1.2.3"]) {
    const given = (authorization: string) => status(change, { authorization }, { rules: withToken, address });
    assertEquals(status({ access: "anyone" }, {}, { rules: withToken, address }), undefined);
    assertEquals(status({ access: "page" }, {}, { rules: withToken, address }), undefined);
    assertEquals(status(read, {}, { rules: withToken, address }), 401);
    assertEquals(given("Bearer s3cret"), undefined);
    assertEquals(given("bearer  s3cret"), undefined);
    for (const wrong of ["Bearer s3cre", "Bearer s3cret2", "Bearer", "Basic s3cret", "s3cret", "Bearer s3cret x"]) {
      assertEquals([wrong, given(wrong)], [wrong, 401]);
    }
  }
  const refusal = refusalOf(read, { address: "127.0.0.1", headers: new Headers() }, withToken);
  assertEquals(refusal?.headers, { "www-authenticate": 'Bearer realm="dynomite"' });
});

Deno.test("refusalOf() without a token asks local callers for a password or the secret, if clients need one", () => {
  const isAdministrator = (user: string, password: string) => ["/pw", "ops/é: x"].includes(`${user}/${password}`);
  const rules = { ...own, guard: { ...open, isAdministrator } };
  for (const route of [read, change]) assertEquals(status(route, {}, { rules }), 401);
  for (const access of ["anyone", "page"] as const) assertEquals(status({ access }, {}, { rules }), undefined);
  const proof = `Bearer ${proofOf(own.secrets[0]!)}`;
  for (const authorization of ["Bearer pw", basicLogin("", "pw"), basicLogin("ops", "é: x"), proof]) {
    assertEquals(status(change, { authorization }, { rules }), undefined);
    assertEquals(status(change, { authorization }, { rules, address: "10.1.2.3" }), 403);
    assertEquals(status(change, { authorization }, { rules: withToken }), 401);
  }
  for (const authorization of ["Bearer p", "Basic pw", basicLogin("ops", "pw"), `Bearer ${proofOf("another")}`]) {
    assertEquals([authorization, status(read, { authorization }, { rules })], [authorization, 401]);
  }
});

Deno.test("refusalOf() without a token prevents DNS rebinding", () => {
  const both = (host: string) => [host, status(read, { host }), status(change, { host })];
  for (const host of ["127.0.0.1:22222", "127.0.0.9", "[::1]:22222", "localhost:22222", "LOCALHOST", "a.localhost"]) {
    assertEquals(both(host), [host, undefined, undefined]);
  }
  for (const host of ["evil.example:1", "127.0.0.1.evil.example", "db7.evil.example", "10.0.0.9", "[::]:1", ""]) {
    assertEquals(both(host), [host, 403, 403]);
  }
  // Browsers send no Sec-Fetch-Site to such names.
  for (const host of ["db7:22222", "DB7", "0.0.0.0:22222"]) assertEquals(both(host), [host, undefined, 403]);
  const authorization = "Bearer s3cret";
  assertEquals(status(change, { host: "proxy.example", authorization }, { rules: withToken }), undefined);
});

Deno.test("refusalOf() without a token refuses changes from pages of other sites", () => {
  const host = "127.0.0.1:22222";
  const from = (headers: Record<string, string>, route: Parameters<typeof refusalOf>[0] = change) =>
    status(route, { host, ...headers });
  assertEquals(from({}), undefined);
  assertEquals(from({ "sec-fetch-site": "same-origin", origin: "http://127.0.0.1:22222" }), undefined);
  assertEquals(from({ "sec-fetch-site": "none" }), undefined);
  assertEquals(from({ "sec-fetch-site": "cross-site" }), 403);
  assertEquals(from({ "sec-fetch-site": "same-site" }), 403);
  assertEquals(from({ origin: "http://evil.example" }), 403);
  assertEquals(from({ origin: "http://127.0.0.1:8080" }), 403);
  assertEquals(from({ origin: "null" }), 403);
  // Old browsers send nothing else with a link or an image.
  assertEquals(from({ referer: "http://evil.example/page" }), 403);
  assertEquals(from({ referer: "http://127.0.0.1:22222/ui" }), undefined);
  // Reading is harmless: the browser hides the response from the page.
  assertEquals(from({ "sec-fetch-site": "cross-site" }, read), undefined);
});
