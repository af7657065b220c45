// Calls the MSK operations of a cluster's life with the JavaScript SDK, which must parse each response.
const assert = require("node:assert");
const { setTimeout: sleep } = require("node:timers/promises");
const { Kafka } = require("@aws-sdk/client-kafka");

const msk = new Kafka({ endpoint: process.env.AWS_ENDPOINT_URL, region: process.env.AWS_DEFAULT_REGION });

async function waitFor(check) {
  for (const deadline = Date.now() + 60000; !(await check()); await sleep(50)) assert(Date.now() < deadline, check);
}

async function main() {
  const { Arn } = await msk.createConfiguration({ Name: "js", ServerProperties: Buffer.from("num.partitions=2") });
  await msk.updateConfiguration({ Arn, ServerProperties: Buffer.from("log.retention.ms=1000000") });
  const revision = await msk.describeConfigurationRevision({ Arn, Revision: 1 });
  assert.equal(Buffer.from(revision.ServerProperties).toString(), "num.partitions=2");
  assert.equal((await msk.describeConfiguration({ Arn })).LatestRevision.Revision, 2);
  assert.equal((await msk.listConfigurationRevisions({ Arn })).Revisions.length, 2);
  assert((await msk.listConfigurations({})).Configurations[0].CreationTime instanceof Date);
  console.log("ok JavaScript: configurations");

  const { ClusterArn } = await msk.createClusterV2({ ClusterName: "js", Provisioned: {
    KafkaVersion: "3.6.0", NumberOfBrokerNodes: 2,
    BrokerNodeGroupInfo: { InstanceType: "kafka.m5.large", ClientSubnets: ["a", "b"] },
    EncryptionInfo: { EncryptionInTransit: { ClientBroker: "PLAINTEXT", InCluster: false } } } });
  const info = async () => (await msk.describeCluster({ ClusterArn })).ClusterInfo;
  await waitFor(async () => (await info()).State === "ACTIVE");
  assert.equal((await msk.getBootstrapBrokers({ ClusterArn })).BootstrapBrokerString.split(",").length, 2);
  assert.equal((await msk.listNodes({ ClusterArn })).NodeInfoList.length, 2);
  assert.equal((await msk.listClustersV2({})).ClusterInfoList[0].Provisioned.NumberOfBrokerNodes, 2);
  assert((await msk.getCompatibleKafkaVersions({ ClusterArn })).CompatibleKafkaVersions[0].TargetVersions.length);
  await msk.createTopic({ ClusterArn, TopicName: "t", PartitionCount: 4, ReplicationFactor: 2 });
  await waitFor(async () => (await msk.describeTopic({ ClusterArn, TopicName: "t" })).PartitionCount === 4);
  assert.equal((await msk.describeTopicPartitions({ ClusterArn, TopicName: "t" })).Partitions.length, 4);
  console.log("ok JavaScript: a cluster and a topic");

  const updates = {
    updateBrokerCount: { TargetNumberOfBrokerNodes: 4 },
    updateBrokerType: { TargetInstanceType: "kafka.m7g.xlarge" },
    updateClusterConfiguration: { ConfigurationInfo: { Arn, Revision: 2 } },
    updateClusterKafkaVersion: { TargetKafkaVersion: "3.9.x" },
    updateMonitoring: { EnhancedMonitoring: "PER_BROKER" },
    updateStorage: { VolumeSizeGB: 2000 },
    updateRebalancing: { Rebalancing: { Status: "PAUSED" } },
    updateConnectivity: { ConnectivityInfo: { PublicAccess: { Type: "DISABLED" } } },
    rebootBroker: { BrokerIds: ["1"] },
  };
  for (const [name, input] of Object.entries(updates)) {
    const { ClusterOperationArn } = await msk[name]({ ClusterArn, CurrentVersion: (await info()).CurrentVersion, ...input });
    const state = async () => (await msk.describeClusterOperationV2({ ClusterOperationArn })).ClusterOperationInfo;
    await waitFor(async () => (await state()).EndTime);
    assert.match((await state()).OperationState, /_COMPLETE$/);
    console.log("ok JavaScript:", name);
  }
  assert.equal((await msk.listClusterOperations({ ClusterArn })).ClusterOperationInfoList.length, 11);
  assert.equal((await msk.deleteCluster({ ClusterArn })).State, "DELETING");
}

main().catch((error) => {
  console.log("not ok JavaScript:", error);
  process.exit(1);
});
