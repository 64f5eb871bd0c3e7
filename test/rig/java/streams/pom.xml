<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- Kafka Streams alone: ../pom.xml has its dependencies, and in-memory stores need no RocksDB. scripts/peers.mjs copies the jar into the user's cache directory. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>odradek.test</groupId>
  <artifactId>streams-jars</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId><artifactId>kafka-streams</artifactId><version>4.4.0</version>
      <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
  </dependencies>
</project>
