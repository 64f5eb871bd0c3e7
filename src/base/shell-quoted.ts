/** A terminal acts on pasted control characters even within quotes, and a reader cannot see the others. A quoted line feed is harmless. */
const unsafeToPaste = /(?:(?![\n ])[\p{Cc}\p{Cf}\p{Z}])+/gu

/** One word for a POSIX shell, safe to show and to paste. */
export function shellQuoted(word: string): string {
  if (/^[\w./:,@+-][\w./:,@+=-]*$/.test(word)) return word
  // No argument can hold NUL. A shell would drop it, and the command would then name another object.
  const text = word.replaceAll('\0', '\\u0000').replaceAll("'", "'\\''")
  return `'${text.replace(unsafeToPaste, (it) => `'"$(printf '${octalEscapes(it)}')"'`)}'`
}

function octalEscapes(text: string): string {
  return Array.from(Buffer.from(text), (byte) => `\\${byte.toString(8).padStart(3, '0')}`).join('')
}
