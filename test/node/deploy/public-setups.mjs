// How public projects run other Kafka images in their compose files and CI workflows. Each entry records the facts of one set-up, as some
// revision of that project had them. Never change an entry to make it pass: users change only the image's name.

/**
 * @typedef {import('./compose-project.mjs').Service} Service
 * @typedef {object} Setup
 * @property {string} description
 * @property {string} seenIn the repository on GitHub
 * @property {Service[]} services
 * @property {string} [zookeeper] the name of the ZooKeeper service
 * @property {string} [bootstrap] where the project's applications connect
 * @property {number} [brokers] if some services are only controllers
 * @property {boolean} [lacksTransactions] the transaction log needs three brokers, so the original image has no transactions either
 * @property {boolean} [discardsData] the set-up names a log directory outside every volume, so the original image loses it too
 * @property {boolean} [isRepresentative] the integration tier runs it
 * @property {{ status: number, message: RegExp }} [refusal]
 */

const prefixed = (prefix) => (settings) => Object.fromEntries(Object.entries(settings).map(([name, value]) => [prefix + name, value]))
const kafka = prefixed('KAFKA_')
const cfg = prefixed('KAFKA_CFG_')

/** @param {(index: number) => Service} service */
const three = (service, first = 1) => [first, first + 1, first + 2].map(service)
const plaintext = (...listeners) => ({ LISTENER_SECURITY_PROTOCOL_MAP: listeners.map((it) => `${it}:PLAINTEXT`).join(',') })
const kraft = (voters, roles = 'broker,controller') => ({
  PROCESS_ROLES: roles,
  CONTROLLER_QUORUM_VOTERS: voters,
  CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
})
const zookeeper = { ZOOKEEPER_CONNECT: 'zookeeper:2181' }
const usualListeners = { LISTENERS: 'PLAINTEXT://:9092,CONTROLLER://:9093', ...plaintext('CONTROLLER', 'PLAINTEXT') }
const oneOffsetsReplica = { OFFSETS_TOPIC_REPLICATION_FACTOR: 1 }
const oneReplica = { ...oneOffsetsReplica, TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 1, TRANSACTION_STATE_LOG_MIN_ISR: 1 }
const noRebalanceDelay = { GROUP_INITIAL_REBALANCE_DELAY_MS: 0 }
const autoCreate = { AUTO_CREATE_TOPICS_ENABLE: true }
const allowPlaintext = { ALLOW_PLAINTEXT_LISTENER: 'yes' }

const apacheExample = {
  CLUSTER_ID: '4L6g3nShT-eMCtK--X86sw',
  ...kafka({ ...oneReplica, ...noRebalanceDelay, LOG_DIRS: '/tmp/kraft-combined-logs' }),
}
const oneShareReplica = kafka({ SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR: 1, SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR: 1 })
const separateVoters = '1@controller-1:9093,2@controller-2:9093,3@controller-3:9093'

/** A broker of Apache's examples for a cluster. @param {number} n @returns {Service} */
const apacheBroker = (n, settings) => ({
  name: `kafka-${n}`,
  hostname: true,
  ports: { [`${n + 1}9092`]: 9092 },
  variables: {
    ...apacheExample,
    ...oneShareReplica,
    ...kafka({
      ...settings,
      ...plaintext('CONTROLLER', 'PLAINTEXT', 'PLAINTEXT_HOST'),
      ADVERTISED_LISTENERS: `PLAINTEXT://kafka-${n}:19092,PLAINTEXT_HOST://localhost:${n + 1}9092`,
      INTER_BROKER_LISTENER_NAME: 'PLAINTEXT',
    }),
  },
})

/** @type {Setup[]} */
const apache = [
  {
    description: 'no variables at all',
    seenIn: 'docker/docs',
    bootstrap: 'localhost:9092',
    services: [{ name: 'kafka', ports: { 9092: 9092 } }],
  },
  {
    description: 'a controller on the loopback, and no cluster id',
    seenIn: 'dockersamples/kafka-development-node',
    bootstrap: 'kafka:9093',
    lacksTransactions: true,
    services: [
      {
        name: 'kafka',
        variables: kafka({
          NODE_ID: 1,
          ...kraft('1@localhost:9091'),
          LISTENERS: 'CONTROLLER://localhost:9091,HOST://0.0.0.0:9092,DOCKER://0.0.0.0:9093',
          ADVERTISED_LISTENERS: 'HOST://localhost:9092,DOCKER://kafka:9093',
          ...plaintext('CONTROLLER', 'DOCKER', 'HOST'),
          INTER_BROKER_LISTENER_NAME: 'DOCKER',
          ...oneOffsetsReplica,
          ...autoCreate,
        }),
      },
    ],
  },
  {
    description: 'a volume, a cluster id that is no UUID, and a health check that lists topics',
    seenIn: 'jaegertracing/jaeger',
    isRepresentative: true,
    bootstrap: 'localhost:9092',
    services: [
      {
        name: 'kafka',
        hostname: true,
        ports: { 9092: 9092 },
        volumes: ['/var/lib/kafka/data'],
        health: '/opt/kafka/bin/kafka-topics.sh --list --bootstrap-server localhost:9092',
        variables: {
          CLUSTER_ID: 'test_kafka_cluster_id',
          ...kafka({
            NODE_ID: 1,
            ...kraft('1@kafka:9094'),
            LISTENERS: 'PLAINTEXT://:9092,CONTROLLER://:9094',
            ADVERTISED_LISTENERS: 'PLAINTEXT://localhost:9092',
            ...plaintext('CONTROLLER', 'PLAINTEXT'),
            INTER_BROKER_LISTENER_NAME: 'PLAINTEXT',
            ...oneReplica,
            ...autoCreate,
          }),
        },
      },
    ],
  },
  {
    description: 'a service of a CI workflow, with both group protocols',
    seenIn: 'twmb/franz-go',
    bootstrap: 'kafka:9092',
    services: [
      {
        name: 'kafka',
        variables: {
          CLUSTER_ID: 'MkU3OEVBNTcwNTJENDM1Tk',
          ...kafka({
            NODE_ID: 1,
            ...kraft('1@127.0.0.1:9093', 'controller,broker'),
            ...usualListeners,
            ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:9092',
            ...oneReplica,
            GROUP_COORDINATOR_REBALANCE_PROTOCOLS: 'classic,consumer',
          }),
        },
      },
    ],
  },
  {
    description: 'one node with its log directory in /tmp',
    seenIn: 'apache/kafka',
    bootstrap: 'localhost:9092',
    discardsData: true,
    services: [
      {
        name: 'broker',
        hostname: true,
        ports: { 9092: 9092 },
        variables: {
          ...apacheExample,
          ...kafka({
            NODE_ID: 1,
            ...kraft('1@broker:29093'),
            LISTENERS: 'CONTROLLER://:29093,PLAINTEXT_HOST://:9092,PLAINTEXT://:19092',
            ADVERTISED_LISTENERS: 'PLAINTEXT_HOST://localhost:9092,PLAINTEXT://broker:19092',
            ...plaintext('CONTROLLER', 'PLAINTEXT', 'PLAINTEXT_HOST'),
            INTER_BROKER_LISTENER_NAME: 'PLAINTEXT',
          }),
        },
      },
    ],
  },
  {
    description: 'three combined nodes behind different published ports',
    seenIn: 'apache/kafka',
    bootstrap: 'localhost:29092',
    discardsData: true,
    services: three((n) =>
      apacheBroker(n, {
        NODE_ID: n,
        ...kraft('1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093'),
        LISTENERS: 'PLAINTEXT://:19092,CONTROLLER://:9093,PLAINTEXT_HOST://:9092',
      }),
    ),
  },
  {
    description: 'three controllers and three brokers',
    seenIn: 'apache/kafka',
    bootstrap: 'localhost:29092',
    brokers: 3,
    discardsData: true,
    services: [
      ...three((n) => ({
        name: `controller-${n}`,
        variables: {
          ...apacheExample,
          ...oneShareReplica,
          ...kafka({ NODE_ID: n, ...kraft(separateVoters, 'controller'), LISTENERS: 'CONTROLLER://:9093' }),
        },
      })),
      ...three((n) =>
        apacheBroker(n, { NODE_ID: n + 3, ...kraft(separateVoters, 'broker'), LISTENERS: 'PLAINTEXT://:19092,PLAINTEXT_HOST://:9092' }),
      ),
    ],
  },
]

/** @param {string} name @param {number} port @returns {Service} */
const platformaticBroker = (name, port, settings) => ({
  name,
  ports: { [port]: 9092 },
  health: '/usr/bin/kafka-broker-api-versions --bootstrap-server localhost:19092',
  variables: {
    CLUSTER_ID: 'gPJsB-TJE9oxCMwjUbji7Q',
    ...kafka({
      LISTENERS: 'PLAINTEXT://:9092,DOCKER://:19092,CONTROLLER://:29092',
      ADVERTISED_LISTENERS: `PLAINTEXT://localhost:${port},DOCKER://${name}:19092`,
      ...plaintext('PLAINTEXT', 'DOCKER', 'CONTROLLER'),
      INTER_BROKER_LISTENER_NAME: 'DOCKER',
      ...oneReplica,
      ...noRebalanceDelay,
      DEFAULT_REPLICATION_FACTOR: 1,
      MIN_INSYNC_REPLICAS: 1,
      TRANSACTION_PARTITION_VERIFICATION_ENABLE: false,
      GROUP_COORDINATOR_REBALANCE_PROTOCOLS: 'classic,consumer',
      GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS: 200,
      GROUP_CONSUMER_MIN_HEARTBEAT_INTERVAL_MS: 100,
    }),
    ...settings,
  },
})

const logLevels = (level, ...loggers) => loggers.map((it) => `${it}=${level}`).join(',')

/** @type {Setup[]} */
const confluent = [
  {
    description: 'ZooKeeper without a broker id, three volumes, a quiet log, and a health check with nc',
    seenIn: 'getsentry/self-hosted',
    isRepresentative: true,
    zookeeper: 'zookeeper',
    bootstrap: 'kafka:9092',
    lacksTransactions: true,
    services: [
      {
        name: 'kafka',
        volumes: ['/var/lib/kafka/data', '/var/lib/kafka/log', '/etc/kafka/secrets'],
        health: 'nc -z localhost 9092',
        variables: {
          CONFLUENT_SUPPORT_METRICS_ENABLE: false,
          ...kafka({
            ...zookeeper,
            ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:9092',
            ...oneOffsetsReplica,
            OFFSETS_TOPIC_NUM_PARTITIONS: 1,
            LOG_RETENTION_HOURS: 24,
            MESSAGE_MAX_BYTES: 50_000_000,
            MAX_REQUEST_SIZE: 50_000_000,
            LOG4J_LOGGERS: logLevels(
              'WARN',
              ...['cluster', 'controller', 'coordinator', 'log', 'server', 'zookeeper'].map((it) => `kafka.${it}`),
              'state.change.logger',
            ),
            LOG4J_ROOT_LOGLEVEL: 'WARN',
            TOOLS_LOG4J_LOGLEVEL: 'WARN',
          }),
        },
      },
    ],
  },
  {
    description: "ZooKeeper with broker id 0, gzip, and a volume at the data directory's parent",
    seenIn: 'tchiotludo/akhq',
    zookeeper: 'zookeeper',
    bootstrap: 'kafka:9092',
    services: [
      {
        name: 'kafka',
        volumes: ['/var/lib/kafka'],
        variables: kafka({
          BROKER_ID: 0,
          ...zookeeper,
          ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:9092',
          ...oneReplica,
          ...autoCreate,
          NUM_PARTITIONS: 12,
          COMPRESSION_TYPE: 'gzip',
          CONFLUENT_SUPPORT_METRICS_ENABLE: false,
          JMX_PORT: 9091,
        }),
      },
    ],
  },
  {
    description: 'three brokers on ZooKeeper with long listener names and default replication',
    seenIn: 'conduktor/kafka-stack-docker-compose',
    zookeeper: 'zoo1',
    bootstrap: '127.0.0.1:9092',
    services: three((n) => ({
      name: `kafka${n}`,
      hostname: true,
      ports: { [9091 + n]: 9091 + n },
      variables: kafka({
        BROKER_ID: n,
        ZOOKEEPER_CONNECT: 'zoo1:2181',
        ADVERTISED_LISTENERS: `LISTENER_DOCKER_INTERNAL://kafka${n}:${19_091 + n},LISTENER_DOCKER_EXTERNAL://127.0.0.1:${9091 + n}`,
        ...plaintext('LISTENER_DOCKER_INTERNAL', 'LISTENER_DOCKER_EXTERNAL'),
        INTER_BROKER_LISTENER_NAME: 'LISTENER_DOCKER_INTERNAL',
        LOG4J_LOGGERS: logLevels('INFO', 'kafka.controller', 'kafka.producer.async.DefaultEventHandler', 'state.change.logger'),
      }),
    })),
  },
  {
    description: 'ZooKeeper, two advertised listeners and JMX',
    seenIn: 'confluentinc/cp-all-in-one',
    zookeeper: 'zookeeper',
    bootstrap: 'broker:29092',
    services: [
      {
        name: 'broker',
        hostname: true,
        variables: kafka({
          BROKER_ID: 1,
          ...zookeeper,
          ADVERTISED_LISTENERS: 'PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092',
          ...plaintext('PLAINTEXT', 'PLAINTEXT_HOST'),
          ...oneReplica,
          ...noRebalanceDelay,
          JMX_PORT: 9101,
          JMX_HOSTNAME: 'localhost',
        }),
      },
    ],
  },
  {
    description: 'ZooKeeper, with one replica for the offsets only',
    seenIn: 'nestjs/nest',
    zookeeper: 'zookeeper',
    bootstrap: 'localhost:9092',
    lacksTransactions: true,
    services: [
      {
        name: 'kafka',
        hostname: true,
        ports: { 9092: 9092, 29_092: 29_092 },
        variables: kafka({
          BROKER_ID: 1,
          ...zookeeper,
          ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:29092,PLAINTEXT_HOST://localhost:9092',
          ...plaintext('PLAINTEXT', 'PLAINTEXT_HOST'),
          ...oneOffsetsReplica,
          ...noRebalanceDelay,
        }),
      },
    ],
  },
  {
    description: 'ZooKeeper, with only localhost advertised',
    seenIn: 'Blizzard/node-rdkafka',
    zookeeper: 'zookeeper',
    bootstrap: 'localhost:9092',
    services: [
      {
        name: 'kafka',
        ports: { 9092: 9092 },
        variables: kafka({
          BROKER_ID: 1,
          ...zookeeper,
          ADVERTISED_LISTENERS: 'PLAINTEXT://localhost:9092',
          ...oneReplica,
          ...noRebalanceDelay,
          DEFAULT_REPLICATION_FACTOR: 1,
        }),
      },
    ],
  },
  {
    description: "KRaft with a broker id instead of a node id, and a leftover variable of Bitnami's",
    seenIn: 'karafka/karafka',
    bootstrap: '127.0.0.1:9092',
    services: [
      {
        name: 'kafka',
        ports: { 9092: 9092 },
        variables: {
          CLUSTER_ID: 'kafka-docker-cluster-1',
          ...allowPlaintext,
          ...kafka({
            BROKER_ID: 1,
            ...kraft('1@127.0.0.1:9093'),
            ...usualListeners,
            ADVERTISED_LISTENERS: 'PLAINTEXT://127.0.0.1:9092',
            INTER_BROKER_LISTENER_NAME: 'PLAINTEXT',
            ...oneReplica,
            ...autoCreate,
          }),
        },
      },
    ],
  },
  {
    description: 'one KRaft node with a health check in /usr/bin',
    seenIn: 'platformatic/kafka',
    isRepresentative: true,
    bootstrap: 'localhost:9001',
    services: [platformaticBroker('broker-single', 9001, kafka({ NODE_ID: 1, ...kraft('1@broker-single:29092') }))],
  },
  {
    description: "three KRaft nodes with an authorizer, and Bitnami's variables that contradict the others",
    seenIn: 'platformatic/kafka',
    bootstrap: 'localhost:9011',
    services: three((n) =>
      platformaticBroker(`broker-cluster-${n}`, 9010 + n, {
        ...kafka({
          NODE_ID: n,
          ...kraft('1@broker-cluster-1:29092,2@broker-cluster-2:29092,3@broker-cluster-3:29092'),
          AUTHORIZER_CLASS_NAME: 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
          SUPER_USERS: 'User:ANONYMOUS',
        }),
        ...cfg({
          DEFAULT_REPLICATION_FACTOR: 3,
          MIN_INSYNC_REPLICAS: 1,
          OFFSETS_TOPIC_REPLICATION_FACTOR: 3,
          TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 3,
          TRANSACTION_STATE_LOG_MIN_ISR: 1,
          GROUP_COORDINATOR_REBALANCE_PROTOCOLS: 'classic,consumer',
          ...noRebalanceDelay,
        }),
      }),
    ),
  },
  {
    description: 'a command that keeps a generated cluster id in the data volume',
    seenIn: 'datahub-project/datahub',
    isRepresentative: true,
    bootstrap: 'localhost:9092',
    lacksTransactions: true,
    services: [
      {
        name: 'kafka-broker',
        hostname: 'broker',
        ports: { 9092: 9092 },
        volumes: ['/var/lib/kafka/data'],
        health: 'kafka-broker-api-versions --bootstrap-server broker:29092',
        command: [
          '/bin/bash',
          '-c',
          `id=/var/lib/kafka/data/clusterID
          [ -f $id ] || {
            /bin/kafka-storage random-uuid > $id
            kafka-storage format --ignore-formatted -t $(< $id) -c /etc/kafka/kafka.properties
          }
          export CLUSTER_ID=$(< $id)
          /etc/confluent/docker/run`,
        ],
        variables: kafka({
          BROKER_ID: 1,
          NODE_ID: 1,
          ...kraft('1@broker:39092', 'controller, broker'),
          LISTENERS: 'BROKER://broker:29092,EXTERNAL://broker:9092,CONTROLLER://broker:39092',
          ADVERTISED_LISTENERS: 'BROKER://broker:29092,EXTERNAL://localhost:9092',
          ...plaintext('CONTROLLER', 'BROKER', 'EXTERNAL'),
          INTER_BROKER_LISTENER_NAME: 'BROKER',
          ...oneOffsetsReplica,
          ...noRebalanceDelay,
          MESSAGE_MAX_BYTES: 5_242_880,
          MAX_MESSAGE_BYTES: 5_242_880,
          HEAP_OPTS: '-Xms256m -Xmx256m',
          CONFLUENT_SUPPORT_METRICS_ENABLE: false,
          LOG4J_LOGGERS: 'org.apache.kafka.image.loader.MetadataLoader=WARN',
        }),
      },
    ],
  },
  {
    description: "a command that edits the image's scripts with Confluent's recipe for KRaft, and then runs them",
    seenIn: 'provectus/kafka-ui',
    isRepresentative: true,
    bootstrap: 'kafka0:29092',
    discardsData: true,
    services: [
      {
        name: 'kafka0',
        hostname: true,
        command: ['bash', '-c', 'if [ -f /tmp/update_run.sh ]; then /tmp/update_run.sh && /etc/confluent/docker/run; fi'],
        scripts: {
          '/tmp/update_run.sh': `cd /etc/confluent/docker
            sed -i /KAFKA_ZOOKEEPER_CONNECT/d configure
            sed -i 's/cub zk-ready/true/' ensure
            echo "kafka-storage format --ignore-formatted -t $(kafka-storage random-uuid) -c /etc/kafka/kafka.properties" >> ensure`,
        },
        variables: kafka({
          BROKER_ID: 1,
          NODE_ID: 1,
          ...kraft('1@kafka0:29093'),
          LISTENERS: 'PLAINTEXT://kafka0:29092,CONTROLLER://kafka0:29093,PLAINTEXT_HOST://0.0.0.0:9092',
          ADVERTISED_LISTENERS: 'PLAINTEXT://kafka0:29092,PLAINTEXT_HOST://localhost:9092',
          ...plaintext('PLAINTEXT', 'CONTROLLER', 'PLAINTEXT_HOST'),
          INTER_BROKER_LISTENER_NAME: 'PLAINTEXT',
          ...oneReplica,
          ...noRebalanceDelay,
          LOG_DIRS: '/tmp/kraft-combined-logs',
          JMX_PORT: 9997,
          JMX_OPTS: ['', '.authenticate=false', '.ssl=false', '.rmi.port=9997']
            .map((it) => `-Dcom.sun.management.jmxremote${it}`)
            .concat('-Djava.rmi.server.hostname=kafka0')
            .join(' '),
        }),
      },
    ],
  },
]

/** @type {Setup[]} */
const bitnami = [
  {
    description: 'ZooKeeper without a broker id or listeners, and a volume at /bitnami',
    seenIn: 'bitnami/containers',
    isRepresentative: true,
    zookeeper: 'zookeeper',
    bootstrap: 'kafka:9092',
    services: [{ name: 'kafka', volumes: ['/bitnami'], variables: { ...allowPlaintext, ...cfg(zookeeper) } }],
  },
  {
    description: 'three brokers on ZooKeeper whose host names change with each container',
    seenIn: 'bitnami/containers',
    zookeeper: 'zookeeper',
    bootstrap: 'kafka-0:9092',
    services: three(
      (n) => ({
        name: `kafka-${n}`,
        volumes: ['/bitnami/kafka'],
        variables: { ...allowPlaintext, ...cfg({ BROKER_ID: n, ...zookeeper }) },
      }),
      0,
    ),
  },
  {
    description: 'three KRaft nodes that advertise no host',
    seenIn: 'bitnami/containers',
    isRepresentative: true,
    bootstrap: 'kafka-0:9092',
    services: three(
      (n) => ({
        name: `kafka-${n}`,
        volumes: ['/bitnami/kafka'],
        variables: {
          KAFKA_KRAFT_CLUSTER_ID: 'abcdefghijklmnopqrstuv',
          ...cfg({
            NODE_ID: n,
            ...kraft('0@kafka-0:9093,1@kafka-1:9093,2@kafka-2:9093', 'controller,broker'),
            ...usualListeners,
            ADVERTISED_LISTENERS: 'PLAINTEXT://:9092',
            INTER_BROKER_LISTENER_NAME: 'PLAINTEXT',
            OFFSETS_TOPIC_REPLICATION_FACTOR: 3,
            TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 3,
            TRANSACTION_STATE_LOG_MIN_ISR: 2,
          }),
        },
      }),
      0,
    ),
  },
  {
    description: 'a service of a CI workflow on ZooKeeper, without replication settings',
    seenIn: 'twmb/franz-go',
    zookeeper: 'zookeeper',
    bootstrap: 'kafka:9092',
    services: [
      {
        name: 'kafka',
        variables: {
          KAFKA_BROKER_ID: 1,
          ...allowPlaintext,
          ...cfg({ ...zookeeper, LISTENERS: 'PLAINTEXT://:9092', ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:9092' }),
        },
      },
    ],
  },
  {
    description: 'ZooKeeper without a broker id, KRaft turned off, and both prefixes',
    seenIn: 'moleculerjs/moleculer',
    zookeeper: 'zookeeper',
    bootstrap: '127.0.0.1:9093',
    services: [
      {
        name: 'kafka',
        ports: { 9092: 9092, 9093: 9093 },
        variables: {
          ...allowPlaintext,
          ...kafka({ ENABLE_KRAFT: 'no', LISTENERS: 'PLAINTEXT://:9092,EXTERNAL://:9093', ...plaintext('PLAINTEXT', 'EXTERNAL') }),
          ...cfg({ ...zookeeper, ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:9092,EXTERNAL://127.0.0.1:9093' }),
        },
      },
    ],
  },
  {
    description: 'three brokers on ZooKeeper with three listeners each',
    seenIn: 'influxdata/rskafka',
    zookeeper: 'zookeeper',
    bootstrap: 'localhost:9010',
    services: three(
      (n) => ({
        name: `kafka-${n}`,
        ports: { [9010 + n]: 9010 + n },
        volumes: ['/bitnami/kafka'],
        variables: {
          ...allowPlaintext,
          KAFKA_INTER_BROKER_LISTENER_NAME: 'CLIENT',
          ...cfg({
            BROKER_ID: n,
            ...zookeeper,
            LISTENERS: `CLIENT://:9000,EXTERNAL://:901${n},FOR_PROXY://:902${n}`,
            ADVERTISED_LISTENERS: `CLIENT://kafka-${n}:9000,EXTERNAL://localhost:901${n},FOR_PROXY://kafka-${n}:902${n}`,
            ...plaintext('CLIENT', 'EXTERNAL', 'FOR_PROXY'),
          }),
        },
      }),
      0,
    ),
  },
  {
    description: 'KRaft turned on, with both ids and no replication settings',
    seenIn: 'ag2ai/faststream',
    bootstrap: '127.0.0.1:9092',
    services: [
      {
        name: 'kafka',
        ports: { 9092: 9092 },
        variables: {
          ALLOW_PLAINTEXT_LISTENER: true,
          ...kafka({ ENABLE_KRAFT: true, BROKER_ID: 1 }),
          ...cfg({ NODE_ID: 1, ...kraft('1@kafka:9093'), ...usualListeners, ADVERTISED_LISTENERS: 'PLAINTEXT://127.0.0.1:9092' }),
        },
      },
    ],
  },
  {
    description: 'spaces in the lists of listeners',
    seenIn: 'spring-projects/spring-kafka',
    bootstrap: '127.0.0.1:10000',
    services: [
      {
        name: 'broker',
        hostname: true,
        ports: { 9092: 9092, 10_000: 9094 },
        variables: {
          KAFKA_KRAFT_CLUSTER_ID: 'HsDBs9l6UUmQq7Y5E6bNlw',
          ...cfg({
            NODE_ID: 0,
            ...kraft('0@localhost:9093', 'controller,broker'),
            LISTENERS: 'INTERNAL://broker:29092, PLAINTEXT://0.0.0.0:9092, EXTERNAL://:9094, CONTROLLER://:9093',
            ADVERTISED_LISTENERS: 'INTERNAL://broker:29092, PLAINTEXT://broker:9092, EXTERNAL://127.0.0.1:10000',
            ...plaintext('CONTROLLER', 'EXTERNAL', 'PLAINTEXT', 'INTERNAL'),
            INTER_BROKER_LISTENER_NAME: 'INTERNAL',
            ...oneReplica,
            ...noRebalanceDelay,
            ...autoCreate,
            DEFAULT_REPLICATION_FACTOR: 1,
            GROUP_COORDINATOR_REBALANCE_PROTOCOLS: 'classic,consumer',
            TRANSACTION_PARTITION_VERIFICATION_ENABLE: false,
          }),
        },
      },
    ],
  },
  {
    description: 'the user root, and a directory of the host',
    seenIn: 'openimsdk/open-im-server',
    bootstrap: 'localhost:19094',
    services: [
      {
        name: 'kafka',
        user: 'root',
        ports: { 19_094: 9094 },
        binds: ['/bitnami/kafka'],
        variables: {
          TZ: 'Asia/Shanghai',
          KAFKA_NUM_PARTITIONS: 8,
          ...cfg({
            NODE_ID: 0,
            ...kraft('0@kafka:9093', 'controller,broker'),
            LISTENERS: 'PLAINTEXT://:9092,CONTROLLER://:9093,EXTERNAL://:9094',
            ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:9092,EXTERNAL://localhost:19094',
            ...plaintext('CONTROLLER', 'EXTERNAL', 'PLAINTEXT'),
            ...autoCreate,
          }),
        },
      },
    ],
  },
]

export const workingSetups = { 'apache/kafka': apache, 'confluentinc/cp-kafka': confluent, 'bitnami/kafka': bitnami }

/** @type {Setup[]} */
export const refusedSetups = [
  {
    description: "SASL users in Bitnami's variables",
    seenIn: 'segmentio/kafka-go',
    refusal: { status: 64, message: /KAFKA_\w+_USERS? is not supported.*SASL_JAAS_CONFIG/ },
    services: [
      {
        name: 'kafka',
        variables: {
          ...allowPlaintext,
          ...kafka({
            CLIENT_USERS: 'adminscram256,adminscram512,adminplain',
            CLIENT_PASSWORDS: 'first-secret,second-secret,third-secret',
            CLIENT_SASL_MECHANISMS: 'SCRAM-SHA-256,SCRAM-SHA-512,PLAIN',
            INTER_BROKER_USER: 'adminscram512',
            INTER_BROKER_PASSWORD: 'second-secret',
            OPTS: '-Djava.security.auth.login.config=/opt/bitnami/kafka/config/kafka_jaas.conf',
            HEAP_OPTS: '-Xmx1000m -Xms1000m',
            JVM_OPTS: '-XX:+UseG1GC',
          }),
          ...cfg({
            NODE_ID: 1,
            BROKER_ID: 1,
            ...kraft('1@localhost:9094'),
            LISTENERS: 'CONTROLLER://:9094,PLAIN://:9092,SASL://:9093',
            ADVERTISED_LISTENERS: 'PLAIN://localhost:9092,SASL://localhost:9093',
            ADVERTISED_HOST_NAME: 'localhost',
            LISTENER_SECURITY_PROTOCOL_MAP: 'CONTROLLER:PLAINTEXT,PLAIN:PLAINTEXT,SASL:SASL_PLAINTEXT',
            INTER_BROKER_LISTENER_NAME: 'PLAIN',
            SASL_ENABLED_MECHANISMS: 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
            SASL_MECHANISM_INTER_BROKER_PROTOCOL: 'SCRAM-SHA-512',
            AUTHORIZER_CLASS_NAME: 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
            ALLOW_EVERYONE_IF_NO_ACL_FOUND: true,
            SUPER_USERS: 'User:adminscram256;User:adminscram512;User:adminplain',
            ...autoCreate,
            DELETE_TOPIC_ENABLE: true,
            MESSAGE_MAX_BYTES: 200_000_000,
          }),
        },
      },
    ],
  },
  {
    description: "topics in a variable of wurstmeister's image",
    seenIn: 'segmentio/kafka-go',
    refusal: { status: 64, message: /KAFKA_CREATE_TOPICS.*ODRADEK_RESOURCES/ },
    services: [
      {
        name: 'kafka',
        variables: kafka({
          VERSION: '0.10.1.0',
          CREATE_TOPICS: 'test-writer-0:3:1,test-writer-1:3:1',
          ADVERTISED_HOST_NAME: 'localhost',
          ADVERTISED_PORT: 9092,
          ...zookeeper,
          ...autoCreate,
        }),
      },
    ],
  },
  {
    description: "ZooKeeper in a variable of Debezium's image, without a prefix",
    seenIn: "Debezium's users",
    refusal: { status: 64, message: /does not read ZOOKEEPER_CONNECT.*KAFKA_ADVERTISED_LISTENERS/ },
    services: [{ name: 'kafka', ports: { 9092: 9092 }, variables: zookeeper }],
  },
  {
    description: "a directory of the host that belongs to root, on which Bitnami's image fails too",
    seenIn: 'a bug report in bitnami/containers',
    refusal: { status: 70, message: /\/bitnami\/kafka\/data belongs to user 0:0.*chown -R 1000:1000/ },
    services: [
      {
        name: 'broker-1',
        binds: ['/bitnami/kafka/data'],
        variables: {
          ...allowPlaintext,
          ...kafka({ ENABLE_KRAFT: 'yes', KRAFT_CLUSTER_ID: 'A370i42nQuCtnpFN-7I41Q', BROKER_ID: 1 }),
          ...cfg({ ...kraft('1@broker-1:9093'), ...usualListeners, ADVERTISED_LISTENERS: 'PLAINTEXT://localhost:9092', ...autoCreate }),
        },
      },
    ],
  },
]
