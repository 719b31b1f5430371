/** Runs the image of the Dockerfile without a container engine: its files, user, environment and commands. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import containerText from "../../conf/deploy/container.yml" with { type: "text" };
import {
  distrolessProblem,
  DistrolessRoot,
  imagePlan as plan,
  NONROOT,
  programPath,
} from "../support/distroless_root.ts";
import { freePort, Program, runProgram } from "../support/program.ts";
import { RespClient } from "../support/resp_client.ts";

const binary = Deno.env.get("DYNOMITE_BIN");
const reason = binary === undefined ? "DYNOMITE_BIN is not set" : distrolessProblem();

Deno.test({
  name: `the image serves, reports its health, keeps its data and stops${
    reason === undefined ? "" : ` (skipped: ${reason})`
  }`,
  ignore: reason !== undefined,
  async fn() {
    assertEquals([plan.entrypoint[0], plan.user], [programPath, `${NONROOT}:${NONROOT}`]);
    await using root = await DistrolessRoot.make(binary!);
    const [port, statsPort] = [freePort(), freePort()];
    // The default ports may be in use on this machine.
    await root.write(
      plan.env.DYNOMITE_CONF_FILE!,
      containerText.replace(":8102", `:${port}`).replace(":22222", `:${statsPort}`),
    );
    const launch = { program: root.command, env: { ...plan.env, PATH: "/usr/bin:/bin:/usr/sbin:/sbin" } };
    const healthcheck = () => runProgram(plan.healthcheck.slice(1), "/", launch);
    assertEquals((await healthcheck()).code, 1);
    {
      await using node = await Program.start(plan.command, "/", [], launch);
      const healthy = await healthcheck();
      assertEquals(healthy.code, 0, healthy.stderr);
      using client = await RespClient.connect(port);
      assertEquals((await client.call("SET", "city", "Lisbon")).text, "OK");
      node.kill(plan.stopSignal as Deno.Signal);
      const end = await node.ended();
      assertEquals(end.code, 0);
      assertStringIncludes(end.stderr, '"level":"notice"');
    }
    // Some container engines and jails have no devices.
    await Deno.remove(root.at("/dev"), { recursive: true });
    // A flag adds to the image's configuration.
    await using _again = await Program.start(["--password", "x"], "/", [], launch);
    using client = await RespClient.connect(port);
    assertEquals((await client.call("AUTH", "x")).text, "OK");
    assertEquals((await client.call("GET", "city")).text, "Lisbon");
  },
});
