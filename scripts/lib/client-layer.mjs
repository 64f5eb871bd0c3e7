// The code that `odradek/client` may load, directly or indirectly. Each entry is the start of a path below src/.

const allowed = [
  'base/',
  'client/',
  'config/',
  'network/client/',
  'network/security/sasl/',
  'protocol/',
  'schemas/',
  // Sockets, timers and TLS.
  'node/names/',
  'node/system/',
  'node/tls/',
  // The readers of a client's properties file.
  'node/client-properties.ts',
  'node/config-providers.ts',
  'node/exit-codes.ts',
  'node/jaas-file.ts',
  'node/meta-properties-name.ts',
  'node/properties-file.ts',
  'node/user-files.ts',
]
/** The client has config/security-configs.ts and protocol/client-apis.ts instead. */
const brokerTables = /^(?:config\/broker-configs\.ts|config\/tables\/(?!security\.ts|oauth\.ts)|protocol\/apis\.ts)/

/**
 * The chain of imports from the client's entry point to each file that it may not load.
 * @param {Map<string, string[]>} loadedByFile the imports of each file, without `import type`
 */
export function forbiddenClientImports(loadedByFile) {
  const entry = 'client/node/index.ts'
  const chains = new Map([[entry, [entry]]])
  const forbidden = []
  for (const [file, chain] of chains) {
    if (brokerTables.test(file) || !allowed.some((it) => file.startsWith(it))) forbidden.push(chain)
    else for (const next of loadedByFile.get(file) ?? []) if (!chains.has(next)) chains.set(next, [...chain, next])
  }
  return forbidden
}
