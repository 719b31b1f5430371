import module java.base;
import io.lettuce.core.*;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.cluster.*;
import io.lettuce.core.cluster.api.sync.RedisClusterCommands;
import io.lettuce.core.pubsub.*;

class LettuceScenario extends Scenario {
  private final boolean isCluster;
  private final String name;
  private final Map<String, CompletableFuture<Void>> messages = new ConcurrentHashMap<>();
  private volatile RedisClusterCommands<String, String> redis;

  LettuceScenario(boolean isCluster) {
    this.isCluster = isCluster;
    name = isCluster ? "lettuce-cluster:" : "lettuce:";
  }

  void check() throws Exception {
    var subscriber = isCluster ? connectToCluster() : connectToMaster();
    subscriber.addListener(new RedisPubSubAdapter<>() {
      public void message(String channel, String message) {
        messages.get(message).complete(null);
      }
    });
    subscriber.sync().subscribe(name);
    publishAndReceive("hello");

    expect(redis.mset(Map.of(name + "{foo}a", "1", name + "{bar}b", "2")), "OK");
    expect(redis.mget(name + "{foo}a", name + "{bar}b").stream().map(KeyValue::getValue).toList(), List.of("1", "2"));
    var sha = redis.scriptLoad("return redis.call('incr', KEYS[1])");
    expect(redis.evalsha(sha, ScriptOutputType.INTEGER, name + "{bar}b"), 3L);
    redis.hset(name + "hash", manyPairs("field"));
    expect(redis.hexpire(name + "hash", 3600, "field1", "missing"), List.of(1L, -2L));
    var found = new HashMap<String, String>();
    ScanIterator.hscan(redis, name + "hash").forEachRemaining(pair -> found.put(pair.getKey(), pair.getValue()));
    expect(found, manyPairs("field"));
  }

  private StatefulRedisPubSubConnection<String, String> connectToCluster() {
    // A failover can take as long as the timeout, which is a minute by default.
    var nodes = addresses("CLUSTER_NODES").stream()
        .map(node -> RedisURI.create("redis://" + node + "?timeout=20s")).toList();
    var client = RedisClusterClient.create(nodes);
    var refresh = ClusterTopologyRefreshOptions.builder().enablePeriodicRefresh(Duration.ofSeconds(2)).build();
    client.setOptions(ClusterClientOptions.builder().topologyRefreshOptions(refresh).build());
    redis = client.connect().sync();
    return client.connectPubSub();
  }

  private StatefulRedisPubSubConnection<String, String> connectToMaster() throws Exception {
    var client = RedisClient.create("redis-sentinel://" + System.getenv("SENTINEL_PORTS") + "#mymaster");
    redis = client.connect().sync();
    try (var other = client.connect()) {
      checkWatchAndTracking(other);
    }
    return client.connectPubSub();
  }

  private void checkWatchAndTracking(StatefulRedisConnection<String, String> connection) throws Exception {
    var pushes = new LinkedBlockingQueue<String>();
    connection.addListener(push -> pushes.add(push.getType()));
    var other = connection.sync();
    var key = name + "watched";
    other.clientTracking(TrackingArgs.Builder.enabled());
    other.watch(key);
    expect(other.get(key), null);
    redis.set(key, "changed");
    expect(next(pushes), "invalidate");
    other.multi();
    other.set(key, "lost");
    expect(other.exec().wasDiscarded(), true);
  }

  private void publishAndReceive(String message) throws Exception {
    messages.put(message, new CompletableFuture<>());
    redis.publish(name, message);
    await(messages.get(message));
  }

  void write(String number) throws Exception {
    for (var tag : TAGS) redis.sadd(name + tag, number);
    publishAndReceive(number);
  }

  Collection<String> read() {
    return inBoth(tag -> redis.smembers(name + tag));
  }
}
