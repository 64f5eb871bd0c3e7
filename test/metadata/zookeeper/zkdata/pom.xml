<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- Kafka 3.9, the last release with ZooKeeper mode, for the znode and migration tests. scripts/peers.mjs copies the jars into the user's cache directory. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>odradek.test</groupId>
  <artifactId>zkdata-jars</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>3.9.1</version></dependency>
  </dependencies>
</project>
