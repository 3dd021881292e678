<!-- The jars of a Kafka release that uses ZooKeeper. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>rookery</groupId><artifactId>legacy</artifactId><version>1</version><packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.12</artifactId><version>${kafka}</version></dependency>
    <!-- The client of ZooKeeper 3.4.13, which Kafka 2.1 names, cannot connect on Java 14 or later. -->
    <dependency><groupId>org.apache.zookeeper</groupId><artifactId>zookeeper</artifactId><version>3.5.9</version>
      <exclusions><exclusion><groupId>org.slf4j</groupId><artifactId>slf4j-log4j12</artifactId></exclusion></exclusions></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-simple</artifactId><version>1.7.30</version></dependency>
  </dependencies>
</project>
