// The variables, commands and start scripts with which the Kafka modules of Testcontainers start a container.

const clusterId = '4L6g3nShT-eMCtK--X86sw'
const common = {
  CLUSTER_ID: clusterId,
  KAFKA_NODE_ID: '1',
  KAFKA_PROCESS_ROLES: 'broker,controller',
  KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
  KAFKA_CONTROLLER_QUORUM_VOTERS: '1@localhost:9094',
  KAFKA_INTER_BROKER_LISTENER_NAME: 'BROKER',
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: '1',
  KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS: '1',
  KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: '1',
  KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: '1',
  KAFKA_LOG_FLUSH_INTERVAL_MESSAGES: '9223372036854775807',
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: '0',
}

/** The container's command, which waits until the module has copied the start script. @param {string} script */
export const waitingCommand = (script) => ['sh', '-c', `while [ ! -f ${script} ]; do sleep 0.1; done; ${script}`]

/** org.testcontainers.kafka.KafkaContainer. */
export const javaModule = {
  variables: {
    ...common,
    KAFKA_LISTENERS: 'PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094',
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
  },
  advertised: 'PLAINTEXT://localhost:9092,BROKER://localhost:9093',
  /** @param {string} advertised */
  script: (advertised) => `#!/bin/bash\nexport KAFKA_ADVERTISED_LISTENERS=${advertised}\n/etc/kafka/docker/run \n`,
  readyLine: 'Transitioning from RECOVERY to RUNNING',
}

const user = { username: 'app-user', password: 'userPassword' }

/** @testcontainers/kafka in KRaft mode, with withSaslSslListener(). */
export const nodeModule = {
  user,
  variables: {
    ...common,
    KAFKA_BROKER_ID: '1',
    KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE: 'false',
    KAFKA_ADVERTISED_LISTENERS: 'BROKER://localhost:9092',
    KAFKA_LISTENERS: 'SECURE://0.0.0.0:9096,PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094',
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL,CONTROLLER:PLAINTEXT',
    KAFKA_SSL_PROTOCOL: 'TLSv1.2',
    KAFKA_SSL_KEYSTORE_LOCATION: '/etc/kafka/secrets/server.keystore.pfx',
    KAFKA_SSL_KEYSTORE_PASSWORD: 'storePassword',
    KAFKA_SSL_KEYSTORE_TYPE: 'PKCS12',
    KAFKA_SASL_ENABLED_MECHANISMS: 'SCRAM-SHA-512',
    'KAFKA_LISTENER_NAME_SECURE_SCRAM-SHA-512_SASL_JAAS_CONFIG': 'org.apache.kafka.common.security.scram.ScramLoginModule required;',
  },
  advertised: 'BROKER://localhost:9092,PLAINTEXT://localhost:9093,SECURE://localhost:9096',
  /** @param {string} advertised */
  script: (advertised) =>
    [
      '#!/bin/bash',
      `export KAFKA_ADVERTISED_LISTENERS=${advertised}`,
      `echo 'kafka-storage format --ignore-formatted -t "${clusterId}" -c /etc/kafka/kafka.properties ` +
        `--add-scram "SCRAM-SHA-512=[name=${user.username},password=${user.password}]"' >> /etc/confluent/docker/configure`,
      '/etc/confluent/docker/run \n',
    ].join('\n'),
}

/** A module that formats through Confluent's `configure` and then calls `launch`. */
const launchingModule = ({ clusterIdVariable, formattedId, readyLine }) => ({
  variables: {
    ...javaModule.variables,
    CLUSTER_ID: clusterIdVariable,
    KAFKA_BROKER_ID: '1',
    KAFKA_LISTENERS: 'PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094',
  },
  advertised: 'PLAINTEXT://localhost:9093,BROKER://localhost:9092',
  /** @param {string} advertised */
  script: (advertised) =>
    [
      '#!/bin/bash',
      '. /etc/confluent/docker/bash-config',
      `export KAFKA_ADVERTISED_LISTENERS=${advertised}`,
      `echo 'kafka-storage format --ignore-formatted -t ${formattedId} -c /etc/kafka/kafka.properties' >> /etc/confluent/docker/configure`,
      '/etc/confluent/docker/configure',
      '/etc/confluent/docker/launch',
    ].join('\n'),
  readyLine,
})

/** testcontainers-go, with WithClusterID(). */
export const goModule = launchingModule({
  clusterIdVariable: 'test-cluster',
  formattedId: '"$(kafka-storage random-uuid)"',
  readyLine: javaModule.readyLine,
})

/** testcontainers-python, with with_kraft(). Its cluster id is not canonical base64. */
export const pythonModule = launchingModule({
  clusterIdVariable: 'MkU3OEVBNTcwNTJENDM2Qk',
  formattedId: 'MkU3OEVBNTcwNTJENDM2Qk',
  readyLine: 'Kafka Server started',
})
