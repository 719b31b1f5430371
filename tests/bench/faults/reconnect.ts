/** `reconnect.ts HOST PORT COUNT`: clients connect at once, send `INFO`, and stay until all have their reply. */
import { RespClient } from "../../support/resp_client.ts";

const [hostname, port, count] = Deno.args as [string, string, string];
const clients = await Promise.all(Array.from({ length: Number(count) }, async () => {
  const client = new RespClient(await Deno.connect({ hostname, port: Number(port) }), 8192);
  const { type, text } = await client.call("INFO");
  if (type === "-") throw new Error(`INFO: ${text}`);
  return client;
}));
for (const client of clients) client.close();
