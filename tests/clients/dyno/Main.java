import org.apache.log4j.*;

void main() {
  Logger.getRootLogger().removeAllAppenders();
  Logger.getRootLogger().addAppender(new ConsoleAppender(new SimpleLayout(), ConsoleAppender.SYSTEM_ERR));
  Logger.getRootLogger().setLevel(Level.WARN);
  Scenario.serve(Map.of("Dyno", new DynoScenario(), "dyno-queues", new QueuesScenario()));
}
