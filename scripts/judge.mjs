// node scripts/judge.mjs FILE.ndjson…: checks a client history for anomalies and prints the result. src/sim/history/ndjson.ts defines the
// format. Several files form one history: they must share a clock and use different process names.
//   --expiring KEY          a partition whose old records may be deleted (repeatable)
//   --copy NAME=IN,IN:OUT   an exactly-once copy from input to output partitions (repeatable)
//   --lag-max MS            report a longer consumer lag as an error
//   --told-max N            print at most N anomalies of each kind in full
// Exit status: 0 no anomalies, 1 anomalies found, 2 unreadable history, 64 usage error.
import { createReadStream } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { root } from './lib/paths.mjs'
import { prepare } from './prepare.mjs'

const usage = 'usage: node scripts/judge.mjs [--expiring KEY] [--copy NAME=IN,IN:OUT,OUT] [--lag-max MS] [--told-max N] FILE.ndjson…\n'

function readArguments() {
  try {
    const { values, positionals } = parseArgs({
      allowPositionals: true,
      options: {
        expiring: { type: 'string', multiple: true, default: [] },
        copy: { type: 'string', multiple: true, default: [] },
        'lag-max': { type: 'string' },
        'told-max': { type: 'string', default: '8' },
      },
    })
    const copies = values.copy.map((text) => {
      const [, name, inputs, outputs] = /^([^=]+)=([^:]+):([^:]+)$/.exec(text) ?? []
      if (name === undefined) throw new TypeError(`invalid --copy value: ${text}`)
      return { name, inputs: inputs.split(','), outputs: outputs.split(',') }
    })
    const lag = values['lag-max']
    const options = { expiring: values.expiring, copies, reportedMax: Number(values['told-max']) }
    if (lag !== undefined) options.realtimeLagMsMax = Number(lag)
    if (positionals.length === 0 || Number.isNaN(options.reportedMax) || Number.isNaN(options.realtimeLagMsMax ?? 0)) return null
    return { files: positionals, options }
  } catch (error) {
    process.stderr.write(`${error.message}\n`)
    return null
  }
}

async function readFile(reader, file) {
  reader.nextFile()
  let rest = ''
  for await (const chunk of createReadStream(file, { encoding: 'utf8', highWaterMark: 1 << 20 })) {
    const lines = (rest + chunk).split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines) reader.readLine(line)
  }
  if (!reader.readLast(rest)) process.stdout.write(`${file}: ignored an incomplete last line\n`)
}

const given = readArguments()
if (given === null) {
  process.stderr.write(usage)
  process.exit(64)
}
if (process.env.ODRADEK_DIST === undefined) prepare()
const dist = resolve(process.env.ODRADEK_DIST ?? join(root, 'dist'))
const load = (name) => import(pathToFileURL(join(dist, 'sim', 'history', name)).href)
const { HistoryReader } = await load('ndjson.js')
const { examine } = await load('checker.js')
const { describeVerdict } = await load('describe.js')

const reader = new HistoryReader()
for (const file of given.files) {
  try {
    await readFile(reader, file)
  } catch (error) {
    process.stderr.write(`${file}: ${error.message}\n`)
    process.exit(2)
  }
}
const verdict = examine(reader.history, given.options)
process.stdout.write(`${describeVerdict(verdict).join('\n')}\n`)
process.exitCode = verdict.errors.length === 0 ? 0 : 1
