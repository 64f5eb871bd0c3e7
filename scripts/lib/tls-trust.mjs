// Finds code that opens a TLS connection without `trustOptions`, and so would refuse an intermediate CA as its anchor.

const ownFile = 'src/node/tls/trust-options.ts'
const exempt = [
  // It only accepts connections.
  'src/admin/http/listener.ts',
  // Its handshake has a pre-shared key and no certificate.
  'src/node/private-interfaces/tls-trials.ts',
]

/** An import that can open a connection or create its context. From node:tls, that is any but a list of other names. */
const opener = new RegExp(
  [
    String.raw`import (?!type )[^']*?'(?:node:)?(?:https|http2|undici)'`,
    String.raw`import (?:\{[^}]*\b(?:connect|createSecureContext)\b[^}]*\}|\* as \w+|\w+(?:, \{[^}]*\})?) from '(?:node:)?tls'`,
    String.raw`(?:import|require|getBuiltinModule)\('(?:node:)?(?:tls|https|http2|undici)'\)`,
    String.raw`\bHttpsProxyAgent\b`,
  ].join('|'),
)

/**
 * @param {string} path from the repository's root, with forward slashes
 * @param {string} code without comments
 * @returns {string | null}
 */
export function tlsTrustProblem(path, code) {
  if (path.endsWith('.test.ts') || path === ownFile) return null
  const opens = opener.test(code) && !exempt.includes(path)
  if (/\ballowPartialTrustChain\b/.test(code) || (opens && /[{,]\s*ca\s*[:,}]/.test(code)))
    return `sets its own trust anchors: pass them to trustOptions of ${ownFile}`
  // The contexts of Credentials come from trustOptions.
  if (opens && !/\btrustOptions\(|\bclientContext\b/.test(code)) return `opens TLS connections without trustOptions of ${ownFile}`
  return null
}
