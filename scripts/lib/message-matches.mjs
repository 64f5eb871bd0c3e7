// Finds code that decides by the wording of a message. It goes by names, so a message in a variable of another name escapes it.

/** The starts of the paths that may match messages. */
const allowed = [
  // Kafka and S3 distinguish some refusals only by their text.
  'src/network/client/refusals.ts',
  'src/node/object-store/s3-errors.ts',
  // kafkajs throws this error without a name or a code.
  'src/kafkajs/handshake-retry.ts',
  // The simulations check the text that an operator reads.
  'src/sim/',
]

const name = String.raw`\b(?:message|errorMessage|detail|omission|(?:messageOf|String)\((?:error|cause)\)|messageOf\([^()]*\))`
const message = String.raw`${name}(?: \?\? ''\))?(?:\s*\??\.(?:trim|toLowerCase)\(\))*`
const search = String.raw`\s*\??\.(?:includes|startsWith|endsWith|indexOf|lastIndexOf|match|matchAll|search)\(`
const words = String.raw`['"\x60][^'"\x60\n]*\w \w`
const pattern = new RegExp(
  [
    // A test for punctuation only serves formatting.
    String.raw`${message}${search}(?!'[.?]'\))`,
    String.raw`\.(?:test|exec)\([^()]*?${name}(?!\w)`,
    String.raw`${message} [!=]== ${words}`,
    String.raw`switch \([\w.?]*\.(?:message|errorMessage)\)`,
    // This name holds codes too.
    String.raw`\bproblem${search}${words}`,
  ].join('|'),
  'g',
)

/**
 * The line number of each forbidden match.
 * @param {string} path from the repository's root, with forward slashes
 * @param {string} code without comments
 */
export function messageMatches(path, code) {
  if (path.endsWith('.test.ts') || allowed.some((it) => path.startsWith(it))) return []
  return [...code.matchAll(pattern)].map((it) => code.slice(0, it.index).split('\n').length)
}
