import { longMax } from '../config/config-key.ts'

/** Kafka's default for `flush.messages`. */
export const neverFlush = longMax

/** For a cluster whose records may be only in the page cache, so that a power loss loses some. */
export const withoutFsync: Readonly<Record<string, string>> = { 'log.flush.interval.messages': neverFlush }
