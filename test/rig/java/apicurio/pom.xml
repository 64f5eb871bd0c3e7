<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- Apicurio's Java deserializers, for test/system/compat/schema-registry.test.mjs. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>odradek.test</groupId>
  <artifactId>apicurio-serdes-jars</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>io.apicurio</groupId><artifactId>apicurio-registry-serdes-avro-serde</artifactId><version>2.6.13.Final</version></dependency>
    <dependency><groupId>io.apicurio</groupId><artifactId>apicurio-registry-serdes-jsonschema-serde</artifactId><version>2.6.13.Final</version></dependency>
  </dependencies>
</project>
