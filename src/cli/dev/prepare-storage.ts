import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Log } from '../../base/ports.ts'
import { StartProblem } from '../../node/exit-codes.ts'
import { systemPorts } from '../../node/system/ports.ts'
import { loadServerConfig } from '../../node/server-properties.ts'
import { formatStorage } from '../../node/storage-format.ts'
import { formatOf, type Layout } from './layout.ts'
import { LayoutProblem } from './layout-problem.ts'

/** The nodes log their own warnings when they start. Only errors that prevent a start matter here. */
const quiet: Log = { write: () => {} }

/** Loads each node's configuration, so that an invalid `--set` is reported once, before any node starts. */
export function checkProperties(layout: Layout): void {
  orLayoutProblem(() => {
    for (const place of layout.places) loadServerConfig(place.propertiesFile, [], quiet)
  })
}

/** Formats the log directories that are not formatted yet. They get the cluster id of the formatted ones, or a new id. */
export function prepareStorage(layout: Layout): void {
  const { clusterId: known } = formatOf(layout)
  const missing = layout.places.filter((place) => !existsSync(join(place.folder, 'log', 'meta.properties')))
  if (missing.length === 0) return
  const ports = systemPorts(quiet)
  const clusterId = known ?? ports.entropy.uuid()
  orLayoutProblem(() => {
    for (const place of missing)
      formatStorage(ports, loadServerConfig(place.propertiesFile, [], quiet), { clusterId, ignoreFormatted: true })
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
