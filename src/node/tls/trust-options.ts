// Every TLS connection that Odradek opens takes its trust from this function. scripts/lib/tls-trust.mjs checks that.
import type { SecureContextOptions } from 'node:tls'

/**
 * The options for trusting the certificates `ca`, or Node's default ones. As in Java and Go, every certificate that the operator names is a
 * trust anchor, even if it is not self-signed. The default certificates alone stay strict, because those of `--use-system-ca` include
 * intermediate CAs that nobody chose as anchors.
 */
export function trustOptions(ca?: SecureContextOptions['ca']): Pick<SecureContextOptions, 'ca' | 'allowPartialTrustChain'> {
  return ca === undefined ? { allowPartialTrustChain: Boolean(process.env['NODE_EXTRA_CA_CERTS']) } : { ca, allowPartialTrustChain: true }
}
