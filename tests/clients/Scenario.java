import module java.base;

/** The Java side of application.ts. */
abstract class Scenario {
  /** Ends a wait that hangs. */
  static final int LIMIT_MS = 60_000;
  /** Hash tags of different shards. */
  static final List<String> TAGS = List.of("{foo}", "{bar}");

  abstract void check() throws Exception;

  abstract void write(String number) throws Exception;

  abstract Collection<String> read() throws Exception;

  static List<String> addresses(String variable) {
    return List.of(System.getenv(variable).split(","));
  }

  static void expect(Object actual, Object expected) {
    if (!Objects.equals(actual, expected)) throw new AssertionError("expected " + expected + ", got " + actual);
  }

  static <T> T next(BlockingQueue<T> queue) throws InterruptedException {
    return queue.poll(LIMIT_MS, TimeUnit.MILLISECONDS);
  }

  static <T> T await(Future<T> future) throws Exception {
    return future.get(LIMIT_MS, TimeUnit.MILLISECONDS);
  }

  static <T> Future<T> inThread(Callable<T> work) {
    var task = new FutureTask<>(work);
    new Thread(task).start();
    return task;
  }

  /** Names with values; enough for a scan of several pages. */
  static Map<String, String> manyPairs(String prefix) {
    var pairs = new HashMap<String, String>();
    for (int i = 0; i < 600; i++) pairs.put(prefix + i, "value");
    return pairs;
  }

  /** The numbers that are stored under both tags. */
  static List<String> inBoth(Function<String, Collection<String>> read) {
    return read.apply(TAGS.get(0)).stream().filter(read.apply(TAGS.get(1))::contains).toList();
  }

  static void serve(Map<String, Scenario> scenarios) {
    new BufferedReader(new InputStreamReader(System.in)).lines().map(line -> line.split(",")).forEach(words ->
        new Thread(() -> IO.println(scenarios.get(words[1]).answer(words[0], words[2]))).start());
    Runtime.getRuntime().halt(0);
  }

  private String answer(String id, String method) {
    try {
      if (method.equals("read")) return "done " + id + " " + read();
      if (method.equals("write")) write(id);
      else check();
      return "done " + id;
    } catch (Throwable error) {
      var trace = new StringWriter();
      error.printStackTrace(new PrintWriter(trace));
      return "failed " + id + " " + trace.toString().replaceAll("\\R", "\\\\n");
    }
  }
}
