import { join } from 'node:path'
import type { Log } from '../../base/ports.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import { intendedKey } from '../../config/unknown-names.ts'
import { exitCodes, StartProblem } from '../../node/exit-codes.ts'
import { pathExists } from '../../node/system/files.ts'
import { systemPorts } from '../../node/system/ports.ts'
import { loadServerConfig } from '../../node/server-properties.ts'
import { formatStorage } from '../../node/storage-format.ts'
import { formatOf, type Layout } from './layout.ts'
import { LayoutProblem } from './layout-problem.ts'

/** The nodes log their own warnings when they start. Only errors that prevent a start matter here. */
const silentLog: Log = { write: () => {} }

/** Loads each node's configuration, so that an invalid `--set` is reported once, before any node starts. */
export function checkProperties(layout: Layout): void {
  orLayoutProblem(() => {
    for (const place of layout.nodes) rejectMisspelledKeys(loadServerConfig(place.propertiesFile, [], silentLog).staticConfig)
  })
}

/** A misspelled key in a file is only a warning, as in Kafka. On the command line it is a usage error, like a misspelled flag. */
function rejectMisspelledKeys(properties: ConfigLayer): void {
  const lines = [...properties.keys()].flatMap((name) => {
    const intended = intendedKey(name)
    return intended === undefined ? [] : [`--set ${name}: not a known configuration; did you mean ${intended}?`]
  })
  if (lines.length > 0) throw new StartProblem(exitCodes.usage, lines)
}

/** Formats the log directories that are not formatted yet. They get the cluster id of the formatted ones, or a new id. */
export function prepareStorage(layout: Layout): void {
  const { clusterId: known } = formatOf(layout)
  const missing = layout.nodes.filter((place) => !pathExists(join(place.directory, 'log', 'meta.properties')))
  if (missing.length === 0) return
  const ports = systemPorts(silentLog)
  const clusterId = known ?? ports.entropy.uuid()
  orLayoutProblem(() => {
    for (const place of missing)
      formatStorage(ports, loadServerConfig(place.propertiesFile, [], silentLog), { clusterId, ignoreFormatted: true })
  })
}

function orLayoutProblem(work: () => void): void {
  try {
    work()
  } catch (error) {
    if (error instanceof StartProblem) throw new LayoutProblem(error.message, error.exitCode)
    throw error
  }
}
