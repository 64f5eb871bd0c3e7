import type { ZooKeeperErrorCode } from './zookeeper.ts'

const authRequired =
  'The ZooKeeper servers require authentication (sessionRequireClientSASLAuth or enforce.auth.enabled). SASL to ZooKeeper is not supported. ' +
  'Allow the digest scheme (enforce.auth.schemes) and set odradek.zookeeper.digest.username, or do not require authentication'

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

const remedies: Readonly<Partial<Record<ZooKeeperErrorCode, string>>> = {
  authRequired,
  noAuth: 'The ACL of the znode or its parent denies access. Check the ACL (getAcl), odradek.zookeeper.digest.username and its password',
  invalidAcl: 'The servers reject the ACL. Check that digest authentication is enabled on them, or unset zookeeper.set.acl',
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
