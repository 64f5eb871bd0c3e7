// Preloaded into a node. Once the named pipe HUNG_FSYNCS exists, each fdatasync of the topic `durable` blocks a pool thread forever.
const fs = require('node:fs')
const { syncBuiltinESMExports } = require('node:module')

const pipe = process.env['HUNG_FSYNCS'] ?? ''
const { fdatasync } = fs

/** @param {number} fd @param {import('node:fs').NoParamCallback} done */
function maybeHang(fd, done) {
  if (!fs.existsSync(pipe) || !fs.readlinkSync(`/proc/self/fd/${fd}`).includes('/durable-')) return fdatasync(fd, done)
  fs.open(pipe, 'r', () => {})
  fs.appendFileSync(`${pipe}.count`, '.')
}

Object.assign(fs, { fdatasync: maybeHang })
syncBuiltinESMExports()
