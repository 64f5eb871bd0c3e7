import { jaasFileProperty, type JaasFileSource, loginModules } from './jaas-lookup.ts'

/** The DIGEST-MD5 login to ZooKeeper. */
export interface ZooKeeperLogin {
  readonly username: string
  readonly password: string
  /** True if znode ACLs depend on this login alone. */
  readonly isRequired: boolean
}

export type FoundLogin =
  | { readonly login: ZooKeeperLogin }
  /** `problem` is a clause. `isAbsent` means that the operator did not ask for a login. */
  | { readonly problem: string; readonly isAbsent: boolean }

const digestModule = 'org.apache.zookeeper.server.auth.DigestLoginModule'
/** ZooKeeper's Java client uses DIGEST-MD5 with any module that supplies a name and a password. */
const passwordModules: readonly string[] = [digestModule, loginModules.plain, loginModules.scram]

/** Finds the login in the JAAS file, with the system properties of org.apache.zookeeper.client.ZKClientConfig. */
export function findZooKeeperLogin(source: JaasFileSource, isRequired: boolean): FoundLogin {
  const { systemProperties = new Map<string, string>() } = source
  if ((systemProperties.get('zookeeper.sasl.client') ?? 'true').toLowerCase() !== 'true')
    return { problem: '-Dzookeeper.sasl.client disables SASL', isAbsent: true }
  const file = source()
  if ('problem' in file) return { problem: file.problem, isAbsent: !systemProperties.has(jaasFileProperty) }
  const section = systemProperties.get('zookeeper.sasl.clientconfig') ?? 'Client'
  const entries = file.sections.get(section) ?? []
  const entry = entries.find((it) => passwordModules.includes(it.loginModule)) ?? entries[0]
  if (entry === undefined) return { problem: `${file.path} has no entry in a section ${section}`, isAbsent: section === 'Client' }
  const unusable = (why: string): FoundLogin => ({ problem: `section ${section} at ${file.path}:${entry.line} ${why}`, isAbsent: false })
  if (entry.loginModule.endsWith('.Krb5LoginModule')) return unusable(`uses Kerberos, which is not supported; use ${digestModule}`)
  if (!passwordModules.includes(entry.loginModule)) return unusable(`uses an unknown login module; use ${digestModule}`)
  const [username = '', password] = [entry.options.get('username'), entry.options.get('password')]
  if (username === '' || password === undefined) return unusable('needs the options username and password')
  return { login: { username, password, isRequired } }
}
