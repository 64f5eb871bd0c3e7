// Loaded into each thread of a measured node (see threads.mjs). On request, it collects garbage and reports the memory still in use.
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { sampleOnSignal } from './on-signal.mjs'

setFlagsFromString('--expose_gc')
const collect = runInNewContext('gc')

sampleOnSignal(() => {
  collect()
  collect()
  const { used_heap_size: objects, external_memory: buffers, total_physical_size: heap } = getHeapStatistics()
  return { objects, buffers, heap }
})
