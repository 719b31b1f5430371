import module java.base;
import org.redisson.Redisson;
import org.redisson.api.*;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.*;

class RedissonScenario extends Scenario {
  /** A failover can take this long, so it is well below the test's limit. */
  private static final int TIMEOUT_MS = 20_000;
  private final boolean isCluster;
  private final String name;
  private final Map<String, CompletableFuture<Void>> messages = new ConcurrentHashMap<>();
  private volatile RedissonClient redisson;

  RedissonScenario(boolean isCluster) {
    this.isCluster = isCluster;
    name = isCluster ? "redisson-cluster:" : "redisson:";
  }

  private RedissonClient connect() {
    var config = new Config().setCodec(StringCodec.INSTANCE).setNettyThreads(2);
    var nodes = addresses(isCluster ? "CLUSTER_NODES" : "SENTINELS").stream()
        .map(node -> "redis://" + node).toArray(String[]::new);
    BaseMasterSlaveServersConfig<?> servers = isCluster
        ? config.useClusterServers().addNodeAddress(nodes).setScanInterval(1000)
        : config.useSentinelServers().setMasterName("mymaster").addSentinelAddress(nodes)
            .setCheckSentinelsList(nodes.length > 1);
    // By default it reads from replicas, which may be behind.
    servers.setReadMode(ReadMode.MASTER).setMasterConnectionMinimumIdleSize(4).setSubscriptionTimeout(TIMEOUT_MS)
        .setTimeout(TIMEOUT_MS).setConnectTimeout(TIMEOUT_MS);
    return Redisson.create(config);
  }

  void check() throws Exception {
    redisson = connect();
    checkLock(redisson.getLock(name + "lock"));
    checkLock(redisson.getFairLock(name + "fair"));
    checkReadWriteLock();
    checkLatch();
    checkQueues();
    checkTopics();
    RMapCache<String, String> cache = redisson.getMapCache(name + "cache");
    cache.putAll(manyPairs("field"), 1, TimeUnit.HOURS);
    expect(new HashSet<>(cache.keySet(100)), manyPairs("field").keySet());
  }

  /** Threads increment a number in two steps, which loses increments unless the lock excludes the others. */
  private void checkLock(RLock lock) throws Exception {
    var counter = redisson.getAtomicLong(lock.getName() + ":counter");
    Callable<Void> work = () -> {
      for (int i = 0; i < 4; i++) {
        lock.lock();
        counter.set(counter.get() + 1);
        lock.unlock();
      }
      return null;
    };
    for (var thread : List.of(inThread(work), inThread(work), inThread(work))) await(thread);
    expect(counter.get(), 12L);
  }

  /** No thread waits here: competing writers sometimes stall, even on Redis. */
  private void checkReadWriteLock() throws Exception {
    var lock = redisson.getReadWriteLock(name + "shared");
    lock.writeLock().lock();
    expect(await(inThread(lock.readLock()::tryLock)), false);
    lock.writeLock().unlock();
    expect(await(inThread(lock.readLock()::tryLock)), true);
    expect(lock.writeLock().tryLock(), false);
  }

  private void checkLatch() throws Exception {
    var latch = redisson.getCountDownLatch(name + "latch");
    latch.trySetCount(1);
    // awaitAsync() can miss a concurrent countDown(), even on Redis.
    var opened = inThread(() -> {
      latch.await();
      return null;
    });
    latch.countDown();
    await(opened);
  }

  @SuppressWarnings("deprecation") // The delayed queue's successor isn't in the open-source edition.
  private void checkQueues() throws Exception {
    RBlockingQueue<String> queue = redisson.getBlockingQueue(name + "queue");
    var taken = queue.takeAsync();
    queue.add("now");
    expect(await(taken), "now");
    var delayed = redisson.getDelayedQueue(queue);
    delayed.offer("later", 100, TimeUnit.MILLISECONDS);
    expect(await(queue.takeAsync()), "later");
    delayed.destroy();
  }

  private void checkTopics() throws Exception {
    for (var topic : List.of(redisson.getTopic(name + "plain"), redisson.getShardedTopic(name + "sharded"))) {
      var received = new LinkedBlockingQueue<String>();
      topic.addListener(String.class, (_, message) -> received.add(message));
      topic.publish("hello");
      expect(next(received), "hello");
      topic.removeAllListeners();
    }
    redisson.getTopic(name).addListener(String.class, (_, message) -> messages.get(message).complete(null));
  }

  void write(String number) throws Exception {
    // A failed write may leave its lock behind until that expires, so each has its own.
    var lock = redisson.getLock(name + "lock:" + number);
    lock.lock(1, TimeUnit.HOURS);
    for (var tag : TAGS) redisson.getQueue(name + tag).add(number);
    lock.unlock();
    messages.put(number, new CompletableFuture<>());
    redisson.getTopic(name).publish(number);
    await(messages.get(number));
  }

  Collection<String> read() {
    return inBoth(tag -> redisson.<String>getQueue(name + tag).readAll());
  }
}
