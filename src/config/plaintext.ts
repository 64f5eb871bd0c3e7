import type { ClientSecurity } from './client-security.ts'

/** It has its own file, so that a command without TLS and SASL starts without loading the configuration tables and the regex library. */
export const plaintext: ClientSecurity = { owner: 'client', protocol: 'PLAINTEXT', tls: undefined, sasl: null }
