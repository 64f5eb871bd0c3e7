import type { BorrowedBytes } from '../base/borrowed.ts'

const httpStart = /^(?:GET |HEAD|POST|PUT |DELE|OPTI|PATC|CONN|TRAC|PRI )/

/** Recognizes another protocol at the start of a connection. As a Kafka frame, each of these would claim more than 350 MB. */
export function protocolOfFirstBytes(bytes: BorrowedBytes): 'tls' | 'http' | null {
  const start = bytes.toString('latin1', 0, 4)
  if (start.startsWith('\x16\x03')) return 'tls'
  return httpStart.test(start) ? 'http' : null
}
