/** What this thread does with its disks in calls that block it. */
export const diskActivity = {
  /** One number: in how many such calls it is now. Other threads may look. */
  calls: new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)),
  bytesWritten: 0,
}
