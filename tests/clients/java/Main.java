void main() {
  System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "warn");
  Scenario.serve(Map.of(
      "Jedis sentinel", new JedisScenario(false),
      "Jedis cluster", new JedisScenario(true),
      "Lettuce sentinel", new LettuceScenario(false),
      "Lettuce cluster", new LettuceScenario(true),
      "Redisson sentinel", new RedissonScenario(false),
      "Redisson cluster", new RedissonScenario(true),
      "Spring Session", new SpringSessionScenario()));
}
