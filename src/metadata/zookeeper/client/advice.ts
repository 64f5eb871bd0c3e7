import type { ZooKeeperErrorCode } from './zookeeper.ts'

const authRequired =
  'The ZooKeeper servers require authentication (sessionRequireClientSASLAuth or enforce.auth.enabled). ' +
  'Add a Client section with DigestLoginModule to the JAAS file that KAFKA_OPTS names; Kerberos is not supported. ' +
  'Or allow the digest scheme (enforce.auth.schemes) and set odradek.zookeeper.digest.username'

/** Values of `ZooKeeper.connectProblem`. */
export const connectProblems = {
  authRequired,
  authFailed: 'ZooKeeper rejected the credentials. Check odradek.zookeeper.digest.username and its password',
  readOnly: 'The ZooKeeper server is in read-only mode because it has no quorum. Restore a majority of the ensemble',
  // The protocol has no error response for any of these causes
  noHandshake:
    'A ZooKeeper server accepted the connection but did not complete the handshake. Servers do that when this host exceeds maxClientCnxns ' +
    '(a node needs two connections), when they have no quorum or are read-only, and on a TLS port (zookeeper.ssl.client.enable)',
} as const

/** Values of `ZooKeeper.saslProblem`. */
export const saslProblems = {
  rejected: (username: string): string =>
    `ZooKeeper rejected the SASL login of user ${JSON.stringify(username)}. Check the username and password in the Client section of the JAAS file`,
  notOffered:
    "The ZooKeeper server does not offer SASL DIGEST-MD5. The servers' JAAS file needs a Server section with DigestLoginModule; Kerberos is not supported",
  closed:
    'ZooKeeper repeatedly closed the connection during the SASL login. Check the Client section of the JAAS file, and the logs of the servers',
  unverified: 'The ZooKeeper server failed to prove that it knows the SASL password. Check that the address belongs to your ensemble',
} as const

const remedies: Readonly<Partial<Record<ZooKeeperErrorCode, string>>> = {
  authRequired,
  noAuth:
    'The ACL of the znode or its parent denies access. Check the ACL (getAcl) against the JAAS Client section, or odradek.zookeeper.digest.username and its password',
  invalidAcl:
    'The servers reject the ACL. Check that they enable the scheme of the login (digest, or SASLAuthenticationProvider as an authProvider), or unset zookeeper.set.acl',
  noNode: 'Check whether the znode or one of its parents was deleted',
  unimplemented: 'The servers must run ZooKeeper 3.5 or later',
  quotaExceeded: 'A ZooKeeper quota is exceeded. Raise the quota (listquota, setquota) or delete topics',
  throttled: 'The ZooKeeper server is overloaded and throttles requests (zookeeper.throttled_op_wait_time)',
  notReadOnly: connectProblems.readOnly,
}

/** The error, followed by its likely cause and the remedy where those are known. */
export function explain({ code, message }: { readonly code: ZooKeeperErrorCode; readonly message: string }): string {
  const remedy = remedies[code]
  return remedy === undefined ? message : `${message}. ${remedy}`
}
