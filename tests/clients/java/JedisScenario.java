import module java.base;
import redis.clients.jedis.*;
import redis.clients.jedis.params.*;

class JedisScenario extends Scenario {
  private final boolean isCluster;
  private final String name;
  private volatile UnifiedJedis jedis;

  JedisScenario(boolean isCluster) {
    this.isCluster = isCluster;
    name = isCluster ? "jedis-cluster:" : "jedis:";
  }

  void check() throws Exception {
    var config = DefaultJedisClientConfig.builder().timeoutMillis(LIMIT_MS).build();
    var nodes = addresses(isCluster ? "CLUSTER_NODES" : "SENTINELS").stream()
        .map(HostAndPort::from).collect(Collectors.toSet());
    jedis = isCluster
        ? RedisClusterClient.builder().nodes(nodes).clientConfig(config)
            .maxTotalRetriesDuration(Duration.ofSeconds(30)).build()
        : RedisSentinelClient.builder().masterName("mymaster").sentinels(nodes)
            .sentinelClientConfig(config).clientConfig(config).build();
    checkCommands();
    checkStream();
    checkMessages();
    if (!isCluster) checkSeveralShards();
  }

  private void checkCommands() throws Exception {
    var counter = name + "counter";
    expect(jedis.set(counter, "1", SetParams.setParams().nx().ex(3600)), "OK");
    expect(jedis.evalsha(jedis.scriptLoad("return redis.call('incr', KEYS[1])"), 1, counter), 2L);
    jedis.zadd(name + "prices", 19.99, "book");
    expect(jedis.zrangeWithScores(name + "prices", 0, -1).getFirst().getScore(), 19.99);
    var popped = inThread(() -> jedis.blpop(0, name + "list"));
    jedis.rpush(name + "list", "job");
    expect(await(popped), List.of(name + "list", "job"));
    try (var pipeline = jedis.pipelined()) {
      var replies = TAGS.stream().map(tag -> pipeline.incr(name + tag + "piped")).toList();
      pipeline.sync();
      for (var reply : replies) expect(reply.get(), 1L);
    }
  }

  private void checkStream() {
    var key = name + "stream";
    jedis.xgroupCreate(key, "group", new StreamEntryID(), true);
    var id = jedis.xadd(key, StreamEntryID.NEW_ENTRY, Map.of("a", "1"));
    var from = Map.of(key, StreamEntryID.XREADGROUP_UNDELIVERED_ENTRY);
    expect(jedis.xreadGroupAsMap("group", "reader", new XReadGroupParams(), from).get(key).getFirst().getID(), id);
    expect(jedis.xinfoStreamFull(key).getGroups().getFirst().getPelCount(), 1L);
    expect(jedis.xack(key, "group", id), 1L);
  }

  private void checkMessages() throws Exception {
    var events = new LinkedBlockingQueue<String>();
    new Thread(() -> jedis.subscribe(new JedisPubSub() {
      public void onSubscribe(String channel, int count) {
        events.add("subscribed");
      }

      public void onMessage(String channel, String message) {
        events.add(message);
        unsubscribe();
      }
    }, name)).start();
    expect(next(events), "subscribed");
    jedis.publish(name, "hello");
    expect(next(events), "hello");
  }

  private void checkSeveralShards() {
    var pairs = manyPairs(name + "scanned:");
    try (var transaction = jedis.multi()) {
      pairs.forEach(transaction::set);
      expect(transaction.exec(), Collections.nCopies(pairs.size(), "OK"));
    }
    var found = new HashSet<String>();
    int cursor = 0;
    do {
      var page = jedis.scan(String.valueOf(cursor), new ScanParams().match(name + "scanned:*").count(100));
      found.addAll(page.getResult());
      cursor = Integer.parseInt(page.getCursor());
    } while (cursor != 0);
    expect(found, pairs.keySet());
  }

  void write(String number) {
    for (var tag : TAGS) jedis.sadd(name + tag, number);
  }

  Collection<String> read() {
    return inBoth(tag -> jedis.smembers(name + tag));
  }
}
