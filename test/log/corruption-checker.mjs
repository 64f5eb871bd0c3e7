// Checks from the files alone whether a corrupted replica has been repaired; it uses only the product's batch header parser and CRC. It
// also classifies how the node detected the corruption, from the node's log.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { batchHeader, crc32c } from '../rig/build.mjs'

/** The number of batches by which two in-sync replicas may differ while a producer is running. */
const batchesAhead = 2

/** @typedef {{ at: number, baseOffset: number, lastOffset: number, leaderEpoch: number, maxTimestamp: number, crc: number }} Batch */

/** The batches of a segment, or null if any bytes are not a valid batch. @param {string} path @returns {Batch[] | null} */
function batchesOf(path) {
  const content = readFileSync(path)
  const found = []
  let end = 0
  try {
    for (const { at, header } of batchHeader.batchHeaders(content)) {
      if (at + header.sizeBytes > content.length || !batchHeader.batchCrcIsValid(content, at, header.sizeBytes)) return null
      const { baseOffset, lastOffset, leaderEpoch, maxTimestamp, crc } = header
      found.push({ at, baseOffset, lastOffset, leaderEpoch, maxTimestamp, crc })
      end = at + header.sizeBytes
    }
  } catch {
    return null
  }
  return end === content.length ? found : null
}

/** All batches of a replica. @param {string} directory @returns {Batch[] | null} */
function logOf(directory) {
  const found = readdirSync(directory)
    .filter((name) => name.endsWith('.log'))
    .sort()
    .map((name) => batchesOf(join(directory, name)))
  return found.some((it) => it === null) ? null : found.flatMap((it) => it ?? [])
}

/**
 * Whether the replica in `directory` matches the one in `other`, and its file `name` is valid or removed.
 * @param {string} directory @param {string} other @param {string} name
 */
export function isRepaired(directory, other, name) {
  try {
    if (!existsSync(directory) || !existsSync(other)) return false
    const [own, others] = [logOf(directory), logOf(other)]
    if (own === null || others === null || Math.abs(own.length - others.length) > batchesAhead) return false
    const common = Math.min(own.length, others.length)
    // The CRC covers neither the base offset nor the leader epoch.
    const isSame = own.slice(0, common).every((it, at) => {
      const { crc, baseOffset, leaderEpoch } = others[at] ?? it
      return it.crc === crc && it.baseOffset === baseOffset && it.leaderEpoch === leaderEpoch
    })
    return isSame && (!existsSync(join(directory, name)) || fileIsValid(directory, other, name, own))
  } catch (error) {
    // The node is replacing the files right now; the caller polls again.
    if (/** @type {NodeJS.ErrnoException} */ (error).code === 'ENOENT') return false
    throw error
  }
}

/** @param {string} directory @param {string} other @param {string} name @param {readonly Batch[]} log */
function fileIsValid(directory, other, name, log) {
  const content = readFileSync(join(directory, name))
  const base = Number(name.slice(0, 20))
  if (name.endsWith('.index')) return offsetIndexIsValid(content, base, batchesOf(join(directory, `${name.slice(0, 20)}.log`)) ?? [])
  if (name.endsWith('.timeindex')) return timeIndexIsValid(content, base, log)
  if (name.endsWith('.snapshot')) return content.length >= 10 && crc32c(content.subarray(6)) === content.readUInt32BE(2)
  if (name === 'partition.metadata') return content.equals(readFileSync(join(other, name)))
  if (name === 'leader-epoch-checkpoint') return epochsAreValid(content.toString(), log)
  return true
}

/**
 * Offsets must increase, and each entry must point to a batch that starts at or below the entry's offset.
 * @param {Buffer} content @param {number} base @param {readonly Batch[]} batches of the segment
 */
function offsetIndexIsValid(content, base, batches) {
  const begins = new Map(batches.map((it) => [it.at, it.baseOffset]))
  for (let at = 0, last = -1; at < content.length; at += 8) {
    if (at + 8 > content.length) return false
    const offset = base + content.readUInt32BE(at)
    if (offset <= last || (begins.get(content.readUInt32BE(at + 4)) ?? Infinity) > offset) return false
    last = offset
  }
  return true
}

/** @param {Buffer} content @param {number} base @param {readonly Batch[]} log */
function timeIndexIsValid(content, base, log) {
  const times = new Map(log.map((it) => [it.lastOffset, it.maxTimestamp]))
  for (let at = 0; at < content.length; at += 12)
    if (at + 12 > content.length || times.get(base + content.readUInt32BE(at + 8)) !== Number(content.readBigInt64BE(at))) return false
  return true
}

/** Epochs that began after the checkpoint was written may be missing. @param {string} text @param {readonly Batch[]} log */
function epochsAreValid(text, log) {
  const [version, count, ...lines] = text.trimEnd().split('\n')
  const epochs = lines.map((line) => line.split(' ').map(Number))
  if (version !== '0' || Number(count) !== epochs.length) return false
  const latest = Math.max(log[0]?.leaderEpoch ?? 0, epochs.at(-1)?.[0] ?? 0)
  const known = log.filter(({ leaderEpoch }) => leaderEpoch <= latest)
  return known.every(({ baseOffset, leaderEpoch }) => epochs.findLast(([, start = 0]) => start <= baseOffset)?.[0] === leaderEpoch)
}

/** Identifies the failed check from the node's error message. The first match wins. */
const checks = /** @type {const} */ ([
  ['checksum', /CRC-32C/],
  ['leader epoch', /leader epoch/],
  ['offsets', /offset \d+(?:, expected| is | belongs | at the position)|ends at (?:offset )?\d+/],
  ['length', /ends within|beyond the end|shorter than|truncated/],
])

/**
 * Classifies how a node detected a partition's corruption, by the most severe event that it logged.
 * @param {readonly string[]} lines @param {string} partition
 */
export function classifyDetection(lines, partition) {
  const own = lines.filter((line) => line.includes(`/${partition}/`) || line.includes(` ${partition}: `) || line.includes(` ${partition} `))
  const found = own.find((line) => /\((?:partition-not-opened|replica-rotten)\)/.test(line))
  if (found !== undefined) {
    const check = checks.find(([, words]) => words.test(found))?.[0] ?? 'header'
    const isAtStart = /partition-not-opened|recovery point|a process crash cannot/.test(found)
    return `replica fetched again; detected ${isAtStart ? 'at startup' : 'while running'}, by ${check}`
  }
  if (own.some((line) => line.includes('(log-tail-cut)'))) return 'truncated as a torn tail and fetched again'
  if (own.some((line) => /\((?:index-rotten|(?:checkpoint|snapshot)-unreadable)\)/.test(line))) return 'file rebuilt or removed'
  return 'rebuilt at every start, or harmless'
}
