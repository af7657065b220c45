<?xml version="1.0" encoding="UTF-8"?>
<!-- AWS's login module for Kafka's Java clients. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>moldau.tests</groupId>
  <artifactId>msk-iam-auth</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>software.amazon.msk</groupId>
      <artifactId>aws-msk-iam-auth</artifactId>
      <version>2.3.2</version>
    </dependency>
  </dependencies>
</project>
