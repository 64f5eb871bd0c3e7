import { javaHashCode } from '../base/java-hash.ts'

const int32Min = -0x8000_0000

/** The key's partition in a coordinator's topic: Utils.abs(hashCode) % partitions, where Integer.MIN_VALUE counts as 0. */
export function partitionOfKey(key: string, partitions: number): number {
  const hash = javaHashCode(key)
  return (hash === int32Min ? 0 : Math.abs(hash)) % partitions
}
