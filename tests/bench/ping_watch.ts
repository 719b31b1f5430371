import { RespClient } from "../support/resp_client.ts";

/** Sends PING all the time, until the result is called, which returns the longest time for one in ms. */
export function watchPing(port: number): () => Promise<number> {
  let isWatching = true;
  const longest = (async () => {
    using client = await RespClient.connect(port);
    let ms = 0;
    while (isWatching) {
      const sentAt = performance.now();
      await client.call("PING");
      ms = Math.max(ms, performance.now() - sentAt);
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
    return ms;
  })().catch(() => NaN);
  return () => {
    isWatching = false;
    return longest;
  };
}
