import module java.base;
import com.netflix.dyno.connectionpool.*;
import com.netflix.dyno.connectionpool.impl.*;
import com.netflix.dyno.connectionpool.impl.lb.*;
import com.netflix.dyno.jedis.DynoJedisClient;
import redis.clients.jedis.ScanParams;

class DynoScenario extends Scenario {
  private volatile DynoJedisClient dyno;

  private static TokenMapSupplier tokenMap() {
    return new HttpEndpointBasedTokenMapSupplier(System.getenv("TOKEN_MAP"), -1);
  }

  /** The nodes of the token map. Without a host supplier, Dyno would ask Eureka. */
  static HostSupplier hosts() {
    var seed = new HostBuilder().setHostname(addresses("NODES").getFirst().split(":")[0]).setRack("dc1a").createHost();
    var hosts = tokenMap().getTokens(Set.of(seed)).stream().map(HostToken::getHost).distinct().toList();
    return () -> new ArrayList<>(hosts);
  }

  static DynoJedisClient connect(String name) {
    var pool = new ConnectionPoolConfigurationImpl(name).withTokenSupplier(tokenMap())
        .setConnectTimeout(LIMIT_MS).setSocketTimeout(LIMIT_MS)
        .setRetryPolicyFactory(new RetryNTimes.RetryFactory(2, true));
    return new DynoJedisClient.Builder().withApplicationName(name).withDynomiteClusterName(name)
        .withHostSupplier(hosts()).withCPConfig(pool).build();
  }

  void check() throws Exception {
    dyno = connect("dyno");
    expect(dyno.getConnPool().getActivePools().size(), addresses("NODES").size());
    try (var pipeline = dyno.pipelined()) {
      pipeline.incr("dyno:counter");
      pipeline.incr("dyno:counter");
      expect(pipeline.syncAndReturnAll(), List.of(1L, 2L));
    }
    checkElementScan();
    checkKeyScan();
  }

  /** Keeps the cursor in an int, as Conductor does. */
  private void checkElementScan() {
    var members = manyPairs("member").keySet();
    dyno.sadd("dyno:set", members.toArray(String[]::new));
    var found = new HashSet<String>();
    int cursor = 0;
    do {
      var page = dyno.sscan("dyno:set", String.valueOf(cursor), new ScanParams().count(50));
      found.addAll(page.getResult());
      cursor = Integer.parseInt(page.getCursor());
    } while (cursor != 0);
    expect(found, members);
  }

  /** Dyno scans at each node of its rack, and each returns all keys. */
  private void checkKeyScan() {
    var keys = new HashSet<String>();
    for (int i = 0; i < 30; i++) keys.add("dyno:scanned:" + i);
    for (var key : keys) dyno.set(key, "value");
    var found = new HashSet<String>();
    var hosts = hosts().getHosts().stream().map(Host::getHostAddress).toList();
    var finished = new HashSet<String>();
    CursorBasedResult<String> page = null;
    do {
      page = dyno.dyno_scan(page, 200, "dyno:scanned:*");
      found.addAll(page.getResult());
      // isComplete() needs all nodes to finish in the same call, which concurrent writes can prevent.
      for (var host : hosts) if (page.getCursorForHost(host).equals("0")) finished.add(host);
    } while (!finished.containsAll(hosts));
    expect(found, keys);
  }

  void write(String number) {
    // Dyno has its own hash, so it takes more keys to reach each node.
    for (int i = 0; i < 4; i++) dyno.get("dyno:scanned:" + i);
    for (var tag : TAGS) dyno.sadd("dyno:" + tag, number);
  }

  Collection<String> read() {
    return inBoth(tag -> dyno.smembers("dyno:" + tag));
  }
}
