const Element = { literal: 0, copyWithOneByte: 1, copyWithTwoBytes: 2 } as const
/** Larger length codes give the number of length bytes that follow. */
const literalCodeMax = 59

/**
 * Decodes a raw block into `target`, which has its declared length. It serves where the native package is missing, as in a bundled
 * application. Throws if the block is malformed.
 */
export function decodeBlockInScript(block: Buffer, target: Buffer): void {
  let at = block.findIndex((it) => it < 0x80) + 1
  let written = 0
  const read = (bytes: number): number => block.readUIntLE((at += bytes) - bytes, bytes)
  while (at < block.length) {
    const tag = read(1)
    const [element, code] = [tag & 3, tag >> 2]
    if (element === Element.literal) {
      const length = 1 + (code <= literalCodeMax ? code : read(code - literalCodeMax))
      if (block.copy(target, written, at, at + length) < length) throw new Error('a literal exceeds the block')
      at += length
      written += length
      continue
    }
    const isShort = element === Element.copyWithOneByte
    const end = written + (isShort ? 4 + (code & 7) : 1 + code)
    const distance = isShort ? ((code >> 3) << 8) | read(1) : read(element === Element.copyWithTwoBytes ? 2 : 4)
    if (distance === 0 || distance > written || end > target.length) throw new Error('a copy exceeds the block')
    for (; written < end; written += 1) target[written] = target[written - distance] as number
  }
  if (written < target.length) throw new Error('the block is truncated')
}
