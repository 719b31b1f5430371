/** The Dockerfile is valid and agrees with the program. tests/binary/image_test.ts runs the image. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { validate } from "dockerfile-utils";
import ci from "../../../.ci/run" with { type: "text" };
import containerText from "../../../conf/deploy/container.yml" with { type: "text" };
import { options } from "../../../conf/options/schema.ts";
import { parseConf } from "../../../conf/options/parse.ts";
import { fileVariable } from "../../../conf/options/settings.ts";
import { SYSTEM_TOOLS } from "../../../core/system/deno_tools.ts";
import dockerfile from "../../../Dockerfile" with { type: "text" };
import { readDockerfile } from "../../support/deploy/dockerfile.ts";
import { startEnvironment } from "../../../conf/setup/process/start_task.ts";

const plan = readDockerfile(dockerfile);

Deno.test("the Dockerfile is valid, and its base images have a version", () => {
  assertEquals(validate(dockerfile).map(({ message }) => message), []);
  assertEquals(validate("FROM a\nCOPPY b c\n").length, 1);
  assertEquals(plan.from.at(-1), "gcr.io/distroless/cc-debian13:nonroot");
  for (const image of plan.from) assert(/:[\w.-]+$/.test(image) && !image.endsWith(":latest"), image);
});

Deno.test("the image is built with the Deno version of the tests", () => {
  const version = /^deno_version=(\S+)$/m.exec(ci)?.[1];
  assertEquals(plan.from[0], `denoland/deno:debian-${version}`);
});

Deno.test("the image contains the program and the configuration that it starts", () => {
  assertEquals(plan.copies.flatMap(({ to }) => /^\/usr\/bin\/(.*)/.exec(to)?.[1] ?? []), [...SYSTEM_TOOLS]);
  assertEquals(plan.entrypoint, [plan.copies.find(({ from }) => from.endsWith("/dynomite"))!.to]);
  assertEquals(plan.healthcheck[0], plan.entrypoint[0]);
  const file = plan.copies.find(({ to }) => to.endsWith(".yml"))!;
  assertEquals(file.from, "conf/deploy/container.yml");
  // The arguments of `docker run` would replace a command.
  assertEquals([plan.command, plan.env[fileVariable]], [[], file.to]);
  assertStringIncludes(dockerfile, "deno task compile /out/dynomite");
});

Deno.test("the configuration of the image is valid, and uses its ports and volume", () => {
  const { conf, notices } = parseConf(containerText, "container.yml");
  assertEquals(notices, []);
  assertEquals(conf.listen, { kind: "tcp", host: "::", port: 8102 });
  const defaults = options.statsListen.default!;
  assertEquals(plan.ports, [8102, 8101, Number(defaults.slice(defaults.lastIndexOf(":") + 1)), 18102]);
  assertEquals(conf.statsListen.kind === "tcp" && conf.statsListen.port, plan.ports[2]);
  assertEquals(plan.volumes, [plan.workdir]);
  assert(conf.server.kind === "embedded" && conf.server.path!.startsWith(`${plan.volumes[0]}/`));
});

Deno.test("the image isn't run as root, and adapts to the memory of the container", () => {
  assertEquals(plan.user, "65532:65532");
  const { [fileVariable]: _, ...ofRuntime } = plan.env;
  assertEquals(ofRuntime, { DENO_USE_CGROUPS: "1", ...startEnvironment });
  assertEquals(plan.stopSignal, "SIGTERM");
});
