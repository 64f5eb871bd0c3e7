// Loaded into each thread of a node that is measured (`threads.mjs`): it collects its garbage, and says what is left.
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { lookOnSignal } from './on-signal.mjs'

setFlagsFromString('--expose_gc')
const collect = runInNewContext('gc')

lookOnSignal(() => {
  collect()
  collect()
  const { used_heap_size: objects, external_memory: buffers, total_physical_size: heap } = getHeapStatistics()
  return { objects, buffers, heap }
})
