import { assertEquals } from "@std/assert";
import { hasCredential } from "../../../../../conf/cli/shared/process_list.ts";

Deno.test("hasCredential() finds credentials in flags, options and URLs, but not the names of their files", () => {
  const secret = ["--secret", "--password=x", "--tok", "requirepass=x", "--set=datastore_password=x", "redis://:x@a"];
  assertEquals(secret.filter(hasCredential), secret);
  const harmless = ["--secret-file", "--token-file=x", "requirepass_file=x", "--tokens-per-node", "redis://a:6379"];
  assertEquals(harmless.filter(hasCredential), []);
});
