<!-- Dyno's last releases, with the old libraries that its users have. Its Jedis needs a class path of its own. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>dynomite.tests</groupId>
    <artifactId>clients</artifactId>
    <version>0</version>
  </parent>
  <artifactId>dyno</artifactId>
  <dependencies>
    <dependency>
      <groupId>com.netflix.dyno-queues</groupId>
      <artifactId>dyno-queues-redis</artifactId>
      <version>2.0.22</version>
    </dependency>
    <dependency>
      <groupId>com.netflix.dyno</groupId>
      <artifactId>dyno-jedis</artifactId>
      <version>1.9.1</version>
    </dependency>
    <!-- Maven would otherwise pick versions that don't fit together. -->
    <dependency>
      <groupId>com.netflix.dyno</groupId>
      <artifactId>dyno-core</artifactId>
      <version>1.9.1</version>
    </dependency>
    <dependency>
      <groupId>com.fasterxml.jackson.core</groupId>
      <artifactId>jackson-databind</artifactId>
      <version>2.8.7</version>
    </dependency>
  </dependencies>
</project>
