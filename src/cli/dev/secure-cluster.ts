// The part of `odradek dev --secure` that talks to the nodes. It is imported lazily.
import { ClusterClient } from '../../network/client/cluster-client.ts'
import { type ClientSecurity, interBrokerSecurity, plaintext } from '../../config/client-security.ts'
import { adminUser, clientMechanism } from '../../node/generated-security.ts'
import { loadServerConfig } from '../../node/server-properties.ts'
import { systemPorts } from '../../node/system/ports.ts'
import type { Layout } from './layout.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import { programName } from './program-name.ts'
import type { SecureFiles } from './secure-files.ts'

const timeoutMs = 30_000
const silentLog = { write: () => {} }

/** `dev` logs in as the nodes do. */
export function securityOf(layout: Layout): ClientSecurity {
  const [first] = layout.nodes
  return layout.isSecure && first !== undefined ? interBrokerSecurity(loadServerConfig(first.propertiesFile, [], silentLog)) : plaintext
}

/** Creates the user of the client files, or restores its password. Resolves when every node knows the user. */
export async function createAdminUser(layout: Layout, { secrets }: SecureFiles): Promise<void> {
  const bootstrap = layout.nodes.map(({ port }) => ({ host: '127.0.0.1', port }))
  const client = new ClusterClient(systemPorts(silentLog), { bootstrap, clientId: 'odradek-dev', security: securityOf(layout) })
  try {
    await client.setScramPassword(adminUser, clientMechanism, secrets.adminPassword, { timeoutMs })
    await client.waitForScramUser(adminUser, { timeoutMs })
  } finally {
    client.close()
  }
}

export function usageLines({ ca, java, librdkafka, node }: SecureFiles, firstBroker: string): readonly string[] {
  const settings = `-b ${firstBroker} --command-config ${shellQuoted(java)}`
  return [
    `SASL_SSL with an authorizer. These files log in as the super user ${adminUser}; the CA certificate is ${ca}.`,
    '',
    `  produce   echo hello | ${programName()} produce greetings ${settings}`,
    `  consume   ${programName()} consume greetings ${settings} --from start`,
    `  kcat      kcat -F ${shellQuoted(librdkafka)} -t greetings -C -o beginning`,
    `  Java      kafka-topics --bootstrap-server ${firstBroker} --command-config ${shellQuoted(java)} --list`,
    `  Node      new Kafka(JSON.parse(fs.readFileSync(${JSON.stringify(node)}, 'utf8')))  // kafkajs`,
  ]
}
