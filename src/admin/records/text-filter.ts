import type { Pause } from '../../protocol/compression/work-budget.ts'
import type { ConsumedRecord } from '../../network/client/records/topic-record.ts'

const chunkBytes = 65_536
/** The longest UTF-8 form of one UTF-16 code unit. */
const codeUnitBytesMax = 3

/** Whether the key, the value or a header contains the text, ignoring case. It pauses after each chunk of a field. */
export function* containsText({ key, value, headers }: ConsumedRecord, text: string): Generator<Pause, boolean, undefined> {
  // Unlike lower case, upper case does not depend on the neighbouring letters.
  const wanted = text.toUpperCase()
  const overlapBytes = wanted.length * codeUnitBytesMax
  for (const field of [key, value, ...headers.flatMap((it) => [it.key, it.value])]) {
    for (let at = 0; field !== null && at < field.length; at += chunkBytes) {
      if (
        field
          .toString('utf8', at, at + chunkBytes + overlapBytes)
          .toUpperCase()
          .includes(wanted)
      )
        return true
      yield
    }
  }
  return false
}
