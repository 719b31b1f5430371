/** Clients on another machine, at nodes whose default user has no password. */
import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { CertificateFolder, TestAuthority } from "../support/certificates.ts";
import type { Machine } from "../support/cluster/machine.ts";
import { NamespaceCluster } from "../support/cluster/namespaces.ts";
import { NAMESPACES, testWith } from "../support/real_servers.ts";

function testOn(name: string, test: (node: Machine, client: Machine) => Promise<void>): void {
  testWith([NAMESPACES, "redis-cli"], name, async () => {
    await using network = await NamespaceCluster.create();
    const [node, client] = [await network.addMachine("a.example"), await network.addMachine("b.example")];
    Deno.writeTextFileSync(`${node.disk}/users.acl`, "user app on >pw ~* +@all\nuser guest on nopass ~* +@all\n");
    await network.explain(() => test(node, client));
  });
}

/** The first word of each reply. */
async function send(from: Machine, flags: string, ...commands: string[]): Promise<string> {
  const script = `printf '${commands.join("\\n")}\\n' | redis-cli -h a.example -p 8102 ${flags}`;
  const { stdout } = await from.spawn(["sh", "-c", script], "piped").output();
  return new TextDecoder().decode(stdout).match(/^\w+/gm)?.join(" ") ?? "";
}

testOn("an ACL file without the default user opens no port", async (a, b) => {
  const common = "--servers embedded --set aclfile=users.acl --set sentinel_port_offset=20000";
  for (const line of ["--host a.example", "--set listen=0.0.0.0:8102 --set redis_cluster=true"]) {
    await a.start(`${line} ${common}`).says("is ready");
    await a.says("protected mode");
    for (const port of [8102, 18102, 28102]) assertEquals(await send(b, `-p ${port}`, "FLUSHALL"), "DENIED");
    assertEquals(
      await send(b, "", "AUTH default x", "HELLO 2 AUTH guest x", "HELLO 2", "AUTH app pw", "PING", "RESET", "PING"),
      "WRONGPASS WRONGPASS DENIED OK PONG RESET DENIED",
    );
    assertEquals(await send(a, "-h 127.0.0.1", "PING"), "PONG");
    await a.stop();
    await a.start(`${line} ${common} --insecure`).says("is ready");
    assertEquals(await send(b, "", "PING"), "PONG");
    await a.stop();
  }
});

testOn("a password that is removed at run time opens no port", async (a, b) => {
  await a.start("--host a.example --password pw").says("is ready");
  for (const command of ['CONFIG SET requirepass ""', "ACL SETUSER default nopass"]) {
    assertEquals([await send(b, "-a pw", command), await send(b, "", "PING")], ["OK", "DENIED"]);
    assertEquals(await send(a, "-h 127.0.0.1", "CONFIG SET requirepass pw"), "OK");
  }
});

testOn("a configuration without any credentials serves other machines only with --insecure", async (a, b) => {
  await a.start("--set listen=0.0.0.0:8102").says("is ready");
  assertEquals([await send(b, "", "PING"), await send(a, "-h 127.0.0.1", "PING")], ["DENIED", "PONG"]);
  await a.stop();
  await a.start("--set listen=0.0.0.0:8102 --insecure").says("is ready");
  assertEquals(await send(b, "", "PING"), "PONG");
});

testOn("a client certificate is a credential, and TLS alone isn't", async (a, b) => {
  await using folder = new CertificateFolder();
  folder.write("a", await (await TestAuthority.create()).issue(["a.example"]));
  const path = `${folder.path}/a`;
  const line = "--host a.example --servers embedded --set aclfile=users.acl --set listen_tls=0.0.0.0:8103 " +
    `--set tls_cert_file=${path}.crt --set tls_key_file=${path}.key`;
  const tls = `-p 8103 --tls --cacert ${path}-ca.crt --cert ${path}.crt --key ${path}.key`;
  await a.start(`${line} --set tls_client_ca_file=${path}-ca.crt`).says("is ready");
  assertEquals([await send(b, tls, "PING"), await send(b, "", "PING")], ["PONG", "DENIED"]);
  await a.stop();
  await a.start(`${line} --set listen=none`).says("is ready");
  assertMatch(await send(b, tls, "PING", "AUTH app pw", "PING"), /^DENIED OK PONG$/);
  for (const port of [8102, 18102]) {
    await assertRejects(() => Deno.connect({ hostname: a.host, port }), Deno.errors.ConnectionRefused);
  }
});
