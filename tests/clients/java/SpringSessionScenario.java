import module java.base;
import org.springframework.data.redis.connection.RedisSentinelConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.RedisTemplate;
import org.springframework.data.redis.listener.*;
import org.springframework.data.redis.serializer.RedisSerializer;
import org.springframework.session.*;
import org.springframework.session.data.redis.RedisIndexedSessionRepository;
import org.springframework.session.data.redis.config.ConfigureNotifyKeyspaceEventsAction;
import org.springframework.session.events.AbstractSessionEvent;

/** The indexed repository, which depends on keyspace events. It is set up as by @EnableRedisIndexedHttpSession. */
class SpringSessionScenario extends Scenario {
  private final Map<String, CompletableFuture<Void>> events = new ConcurrentHashMap<>();
  private volatile RedisIndexedSessionRepository sessions;

  private void connect() {
    var sentinels = new RedisSentinelConfiguration("mymaster", new HashSet<>(addresses("SENTINEL_PORTS")));
    var factory = new LettuceConnectionFactory(sentinels);
    factory.afterPropertiesSet();
    try (var connection = factory.getConnection()) {
      new ConfigureNotifyKeyspaceEventsAction().configure(connection);
    }
    var template = new RedisTemplate<String, Object>();
    template.setConnectionFactory(factory);
    template.setKeySerializer(RedisSerializer.string());
    template.setHashKeySerializer(RedisSerializer.string());
    template.afterPropertiesSet();
    sessions = new RedisIndexedSessionRepository(template);
    sessions.setApplicationEventPublisher(event ->
        event(event.getClass().getSimpleName(), ((AbstractSessionEvent) event).getSessionId()).complete(null));
    var container = new RedisMessageListenerContainer();
    container.setConnectionFactory(factory);
    container.setMaxSubscriptionRegistrationWaitingTime(LIMIT_MS);
    container.addMessageListener(sessions, List.of(
        new ChannelTopic(sessions.getSessionDeletedChannel()),
        new ChannelTopic(sessions.getSessionExpiredChannel()),
        new PatternTopic(sessions.getSessionCreatedChannelPrefix() + "*")));
    container.afterPropertiesSet();
    container.start();
  }

  private CompletableFuture<Void> event(String type, String id) {
    return events.computeIfAbsent(type + id, _ -> new CompletableFuture<>());
  }

  private String logIn(String user, String number) throws Exception {
    var session = sessions.createSession();
    session.setAttribute(FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME, user);
    session.setAttribute("number", number);
    sessions.save(session);
    await(event("SessionCreatedEvent", session.getId()));
    return session.getId();
  }

  void check() throws Exception {
    connect();
    var oldId = logIn("ann", "1");
    var session = sessions.findById(oldId);
    var id = session.changeSessionId();
    sessions.save(session);
    expect(sessions.findById(oldId), null);
    expect(sessions.findByPrincipalName("ann").keySet(), Set.of(id));
    sessions.deleteById(id);
    await(event("SessionDeletedEvent", id));
    expect(sessions.findById(id), null);

    var brief = sessions.findById(logIn("bob", "2"));
    brief.setMaxInactiveInterval(Duration.ofSeconds(1));
    sessions.save(brief);
    await(event("SessionExpiredEvent", brief.getId()));
  }

  void write(String number) throws Exception {
    logIn("writer", number);
  }

  Collection<String> read() {
    return sessions.findByPrincipalName("writer").values().stream().map(one -> one.<String>getAttribute("number")).toList();
  }
}
