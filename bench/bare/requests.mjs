// How bare processes answer: they look at nothing but where a request ends.
const sizeBytes = 4
/** As large as an answer to Produce, and all zeros: no error. */
const answerBytes = 64

/** Where the next request ends, in a stream of which only pieces are seen. */
class Ends {
  constructor() {
    this.head = Buffer.alloc(sizeBytes)
    this.headFilled = 0
    this.left = 0
  }

  /** Positions in the piece at which a request is whole. @param {Buffer} piece */
  in(piece) {
    const ends = []
    for (let at = 0; at < piece.length;) {
      if (this.headFilled < sizeBytes) {
        const taken = piece.copy(this.head, this.headFilled, at, at + sizeBytes - this.headFilled)
        this.headFilled += taken
        at += taken
        if (this.headFilled === sizeBytes) this.left = this.head.readInt32BE(0)
        continue
      }
      const taken = Math.min(this.left, piece.length - at)
      this.left -= taken
      at += taken
      if (this.left > 0) continue
      this.headFilled = 0
      ends.push(at)
    }
    return ends
  }
}

/** @param {number} count */
function answers(count) {
  const bytes = Buffer.alloc(count * (sizeBytes + answerBytes))
  for (let at = 0; at < bytes.length; at += sizeBytes + answerBytes) bytes.writeInt32BE(answerBytes, at)
  return bytes
}

/** @param {import('node:net').Socket} client */
export function answerAtOnce(client) {
  const ends = new Ends()
  client.on('error', () => client.destroy())
  client.on('data', (bytes) => client.write(answers(ends.in(bytes).length)))
  client.setNoDelay(true).resume()
}

/** @param {import('./copies.mjs').Copies} copies @param {import('node:net').Socket} accepted */
export function answerWhenCopied(copies, accepted) {
  const client = copies.receiving.adopt(accepted.setNoDelay(true))
  const ends = new Ends()
  let copied = 0
  const answer = () => {
    client.write(answers(copied))
    copied = 0
  }
  client.on('error', () => client.destroy())
  const onData = (/** @type {Buffer} */ bytes) => {
    copies.take(bytes)
    for (const end of ends.in(bytes)) {
      copies.whenCopied(() => {
        if (copied === 0) queueMicrotask(answer)
        copied += 1
      }, bytes.length - end)
    }
  }
  copies.receiving.start(client, { onData })
}
