import module java.base;
import com.netflix.dyno.queues.*;
import com.netflix.dyno.queues.redis.RedisQueues;
import com.netflix.dyno.queues.shard.DynoShardSupplier;

/** A queue has a shard per rack, and a consumer pops from that of its own rack. */
@SuppressWarnings("deprecation") // Conductor uses DynoShardSupplier.
class QueuesScenario extends Scenario {
  private static final int HOUR_MS = 3_600_000;
  private volatile DynoQueue numbers;

  void check() {
    var dyno = DynoScenario.connect("queues");
    var shards = new DynoShardSupplier(DynoScenario.hosts(), "dc1", System.getenv("LOCAL_RACK"));
    var queues = new RedisQueues(dyno, dyno, "queues", shards, HOUR_MS, HOUR_MS);
    numbers = queues.get("numbers");
    var queue = queues.get("jobs");
    long count = 4L * shards.getQueueShards().size();
    for (int i = 0; i < count; i++) queue.push(List.of(new Message("job" + i, "payload" + i)));
    expect(queue.size(), count);
    var popped = queue.pop(4, LIMIT_MS, TimeUnit.MILLISECONDS);
    expect(popped.size(), 4);
    for (var message : popped) expect(message.getPayload(), message.getId().replace("job", "payload"));
    expect(queue.ack(popped.getFirst().getId()), true);
    expect(queue.get(popped.getFirst().getId()), null);

    // These are scripts with keys that they don't declare.
    expect(queue.atomicRemove(popped.get(1).getId()), true);
    var late = popped.get(2).getId();
    expect(queue.setUnackTimeout(late, -1000), true);
    queue.atomicProcessUnacks();
    expect(queue.pop(1, LIMIT_MS, TimeUnit.MILLISECONDS).getFirst().getId(), late);
    expect(queue.size(), count - 4);
  }

  void write(String number) {
    numbers.push(List.of(new Message(number, "payload")));
  }

  Collection<String> read() {
    return numbers.unsafePeekAllShards(10_000).stream().map(Message::getId).toList();
  }
}
