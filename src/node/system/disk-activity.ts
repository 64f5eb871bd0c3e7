/** Counters for this thread's blocking disk calls. */
export const diskActivity = {
  /** One element: the number of such calls in progress. Other threads may read it. */
  calls: new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)),
  bytesWritten: 0,
}
