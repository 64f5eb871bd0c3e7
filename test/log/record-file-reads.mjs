// Preloaded into a broker. Appends a segment's path to a file for every read that the log tail does not serve. The `to` parameter of this
// module's URL names the file.
import { appendFileSync } from 'node:fs'
import { load } from '../rig/build.mjs'

const path = new URL(import.meta.url).searchParams.get('to') ?? ''
const { prototype } = (await load('log/log-reader.js')).LogReader
const { readFromFiles } = prototype

prototype.readFromFiles = function (...args) {
  appendFileSync(path, `${this.log.segments[0].logPath}\n`)
  return readFromFiles.apply(this, args)
}
