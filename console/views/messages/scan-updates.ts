import type { ScanUpdate } from '../../../src/admin/records/scan-update.ts'
import { ApiError, apiUrl, errorOf, type Query } from '../../lib/api.ts'

interface Failure {
  readonly code: string
  readonly message: string
}

const headersTooLarge = 431

/**
 * The updates of a scan, a live tail or an export. EventSource does not fit: it hides error responses, and repeats a request that has ended.
 * @throws ApiError, also if the stream ends before its last update
 */
export async function* scanUpdates<Update extends Pick<ScanUpdate, 'stopReason'> = ScanUpdate>(
  path: string,
  query: Query,
  signal: AbortSignal,
): AsyncGenerator<Update> {
  try {
    const response = await fetch(apiUrl(path, query), { signal })
    if (response.status === headersTooLarge)
      throw new ApiError(response.status, 'INVALID_REQUEST', 'The topic has too many partitions to continue. Choose one partition.')
    if (!response.ok || response.body === null) throw await errorOf(response)
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader()
    let rest = ''
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      const events = (rest + chunk.value).split('\n\n')
      rest = events.pop() ?? ''
      for (const event of events) {
        const [, name, data = ''] = /^event: (\w+)\ndata: (.*)$/s.exec(event) ?? []
        if (name === 'failure') {
          const { code, message } = JSON.parse(data) as Failure
          throw new ApiError(response.status, code, message)
        }
        if (name !== 'update') continue
        const update = JSON.parse(data) as Update
        yield update
        if (update.stopReason !== null) return
      }
    }
  } catch (error) {
    if (error instanceof ApiError) throw error
  }
  throw new ApiError(0, 'UNREACHABLE', 'The connection to the node was lost.')
}
