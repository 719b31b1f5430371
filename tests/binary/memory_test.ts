testInMemory("a full cache stays in its container while its values grow and a few old ones stay", async () => {
  await using node = await startWithLimit(768 * MB);
  using client = await RespClient.connect(node.port);
  assertEquals((await client.call("CONFIG", "SET", "maxmemory-policy", "volatile-lru")).text, "OK");
  for (const size of [2000, 2400, 2900, 3500, 4200, 100_000, 5000]) {
    const value = new Uint8Array(size);
    for (let i = 0; i * size < 168 * MB; i += 200) {
      const set = (j: number) => ["SET", `${size}:${i + j}`, value, ...j % 20 === 0 ? [] : ["EX", "9999"]];
      const replies = await client.pipeline(Array.from({ length: 200 }, (_, j) => set(j)));
      assert(replies.every(({ text }) => text === "OK"));
    }
  }
  const gaps = async () => Number(/allocator_frag_bytes:(\d+)/.exec((await client.call("INFO", "memory")).text)![1]);
  await until("the gaps are within the manual's figure", async () => await gaps() <= 21 * MB);
});
