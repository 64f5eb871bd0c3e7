import type { DiskCallPublisher } from './blocked-call.ts'

/** Counters for this thread's disk calls. */
export const diskActivity = {
  /** One element: the number of blocking calls in progress. Other threads may read it. */
  calls: new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)),
  /** The total duration of the completed blocking calls. */
  blockedMs: 0,
  bytesWritten: 0,
  /** Completed closes of files, and asynchronous fsyncs of files and directories. */
  syncsAndCloses: 0,
  /** Set once a watchdog watches this thread. */
  publisher: null as DiskCallPublisher | null,
}
