import { anyList, atLeast, boolean, int, list, password, string } from '../config-key.ts'
import type { ConfigKey } from '../config-key.ts'

/** ZooKeeper mode: the keys of Kafka 3.9 (ZkConfigs), plus the credentials that Kafka reads from a JAAS file. */
export const zookeeperRows: readonly ConfigKey[] = [
  string('zookeeper.connect', null, 'high', {
    does:
      'ZooKeeper connection string, as `host:port,host:port/chroot`. Enables ZooKeeper mode, in which every node is a broker and can be elected controller. ' +
      'Do not set `process.roles` or `controller.quorum.voters` with it.',
  }),
  int('zookeeper.connection.timeout.ms', null, 'high', {
    does: 'Time a starting node waits for a connection to ZooKeeper. Defaults to `zookeeper.session.timeout.ms`.',
  }),
  int('zookeeper.session.timeout.ms', 18000, 'high', {
    valid: atLeast(1),
    does: 'Requested ZooKeeper session timeout. Without a majority of the nodes, a failed controller is replaced when its session expires. ZooKeeper may negotiate a different value.',
    ours: 6000,
    because: 'It limits the time to replace a controller when no majority of the nodes is left.',
  }),
  boolean('zookeeper.set.acl', false, 'high', {
    does: 'Creates znodes with ACLs that give the logged-in user full access and everyone else read access. Requires a JAAS `Client` section or `odradek.zookeeper.digest.username`.',
  }),
  boolean('zookeeper.ssl.client.enable', false, 'medium', {
    does: 'Uses TLS to connect to ZooKeeper (its `secureClientPort`). The other `zookeeper.ssl.` keys require it.',
  }),
  string('zookeeper.clientCnxnSocket', null, 'medium', {
    does: 'Accepted for compatibility with existing files. `org.apache.zookeeper.ClientCnxnSocketNIO` is rejected if TLS is enabled.',
  }),
  string('zookeeper.ssl.keystore.location', null, 'medium', {
    does: 'Keystore with the client certificate and private key for ZooKeeper.',
  }),
  password('zookeeper.ssl.keystore.password', null, 'medium', {
    does: 'Password of the key in `zookeeper.ssl.keystore.location`, if it is encrypted.',
  }),
  string('zookeeper.ssl.keystore.type', null, 'medium', {
    does: '`JKS`, `PKCS12` or `PEM`. Defaults to the type implied by the file extension.',
  }),
  string('zookeeper.ssl.truststore.location', null, 'medium', {
    does: 'Truststore with the CA certificates trusted for ZooKeeper servers. Defaults to the CAs of Node.js.',
  }),
  password('zookeeper.ssl.truststore.password', null, 'medium', { does: 'Password of a JKS or PKCS12 truststore.' }),
  string('zookeeper.ssl.truststore.type', null, 'medium', {
    does: '`JKS`, `PKCS12` or `PEM`. Defaults to the type implied by the file extension.',
  }),
  string('zookeeper.ssl.protocol', 'TLSv1.2', 'low', {
    does: 'TLS version used if `zookeeper.ssl.enabled.protocols` is not set: `TLSv1.2` or `TLSv1.3`.',
  }),
  list('zookeeper.ssl.enabled.protocols', null, 'low', {
    valid: anyList({ empty: true }),
    does: 'Enabled TLS versions: `TLSv1.2`, `TLSv1.3` or both.',
  }),
  string('zookeeper.ssl.endpoint.identification.algorithm', 'HTTPS', 'low', {
    does: "Verifies that a ZooKeeper server's certificate matches its host in `zookeeper.connect`. An empty value disables hostname verification.",
  }),
  password('odradek.zookeeper.digest.password', null, 'medium', { does: 'The password of `odradek.zookeeper.digest.username`.' }),
  string('odradek.zookeeper.digest.username', null, 'medium', {
    does: "User name for ZooKeeper's `digest` authentication scheme. Requires `zookeeper.set.acl=true`.",
  }),
]
