import type { ClientSettings } from '../types.ts'
import type { Login } from '../messages.ts'

export function clientSettings({ ca, username, password }: Login): ClientSettings {
  return {
    ca,
    username,
    password,
    // kafkajs stores its login in the `sasl` object, so a copy with another password would still use the first one.
    get kafkajs() {
      return { ssl: { ca }, sasl: { mechanism: 'scram-sha-256', username, password } } as const
    },
    platformatic: { tls: { ca }, sasl: { mechanism: 'SCRAM-SHA-256', username, password } },
  }
}
