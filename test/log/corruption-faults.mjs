// Corrupts a replica's file as a disk might: a flipped bit, a run of random bytes, a zeroed block, a truncation, or a misdirected write of
// a valid batch.
import { existsSync, readdirSync, readFileSync, statSync, openSync, writeSync, closeSync, ftruncateSync } from 'node:fs'
import { join } from 'node:path'
import { batchHeader } from '../rig/build.mjs'

export const kinds = /** @type {const} */ (['bit', 'run', 'zeros', 'truncation', 'misplaced'])

/** A seeded random number generator (mulberry32). @param {number} seed */
export function seededRandom(seed) {
  let state = seed >>> 0
  const next = () => {
    state = (state + 0x6d2b79f5) >>> 0
    let mixed = Math.imul(state ^ (state >>> 15), state | 1)
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  }
  return {
    fraction: next,
    below: (/** @type {number} */ limit) => Math.floor(next() * limit),
    pick: (/** @type {any} */ list) => list[Math.floor(next() * list.length)],
  }
}

/** The position and size of each batch in a segment. @param {Buffer} content */
export function batchesIn(content) {
  /** @type {[number, number][]} */
  const found = []
  try {
    for (const { at, header } of batchHeader.batchHeaders(content))
      if (at + header.sizeBytes <= content.length) found.push([at, header.sizeBytes])
  } catch {
    // Earlier corruption ends the list.
  }
  return found
}

/** The share of corruptions that hit segment files. The rest is spread evenly over the other file types. */
const segmentShare = 0.6

/**
 * Corrupts one file of a partition. Returns null if the chosen file cannot be corrupted in this way.
 * @param {string} directory @param {typeof kinds[number]} kind @param {ReturnType<typeof seededRandom>} random
 */
export function damage(directory, kind, random) {
  if (!existsSync(directory)) return null
  const names = readdirSync(directory).filter((name) => statSync(join(directory, name)).size > 0)
  const types = [...new Set(names.map(typeOf))].filter((type) => type !== '.log')
  const type = kind === 'misplaced' || random.fraction() < segmentShare ? '.log' : random.pick(types)
  const name = random.pick(names.filter((it) => typeOf(it) === type))
  if (name === undefined) return null
  const path = join(directory, name)
  const before = readFileSync(path)
  const after = corrupted(Buffer.from(before), kind, random)
  if (after === null || after.equals(before)) return null
  overwrite(path, before, after)
  return { name, type, kind }
}

/** @param {string} name of a file */
function typeOf(name) {
  return /^\d{20}(\..*)$/.exec(name)?.[1] ?? name
}

/** @param {Buffer} content @param {typeof kinds[number]} kind @param {ReturnType<typeof seededRandom>} random */
function corrupted(content, kind, random) {
  const at = random.below(content.length)
  switch (kind) {
    case 'bit':
      content.writeUInt8((content[at] ?? 0) ^ (1 << random.below(8)), at)
      return content
    case 'run':
      for (let i = at; i < Math.min(content.length, at + 1 + random.below(64)); i += 1) content.writeUInt8(random.below(256), i)
      return content
    case 'zeros': {
      const block = at - (at % 512)
      return content.fill(0, block, Math.min(content.length, block + 512))
    }
    case 'truncation':
      return content.subarray(0, at)
    case 'misplaced':
      return misplaced(content, random)
  }
}

/** Copies one batch over another of the same size. @param {Buffer} content @param {ReturnType<typeof seededRandom>} random */
function misplaced(content, random) {
  const batches = batchesIn(content)
  const [from, size] = random.pick(batches) ?? [0, 0]
  const places = batches.filter(([at, bytes]) => bytes === size && at !== from)
  const to = random.pick(places)?.[0]
  if (to === undefined) return null
  content.copy(content, to, from, from + size)
  return content
}

/**
 * Writes in place, so that the node's open file descriptors see the change. @param {string} path @param {Buffer} before @param {Buffer}
 * after
 */
function overwrite(path, before, after) {
  const file = openSync(path, 'r+')
  try {
    let first = 0
    while (first < after.length && after[first] === before[first]) first += 1
    let last = after.length
    while (last > first && after[last - 1] === before[last - 1]) last -= 1
    if (last > first) writeSync(file, after, first, last - first, first)
    if (after.length < before.length) ftruncateSync(file, after.length)
  } finally {
    closeSync(file)
  }
}
