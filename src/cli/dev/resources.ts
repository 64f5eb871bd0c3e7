// `odradek dev --resources` and `--topic`. It is imported lazily.
import { applyResources } from '../../admin/resources/apply.ts'
import { changeText, fitToBrokers, withOptions, withoutUser } from '../../admin/resources/at-start.ts'
import type { DeclaredTopic, Resources } from '../../admin/resources/declared.ts'
import { loadResources } from '../../admin/resources/file/load.ts'
import { warningsOf } from '../../admin/resources/report.ts'
import { printable } from '../../base/log-text.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import { adminUser } from '../../node/generated-security.ts'
import type { EventPrinter } from './event-printer.ts'
import type { Layout } from './layout.ts'
import { adminClientOf } from './secure-cluster.ts'

/** Ends the process if a file is invalid. */
export async function readDevResources(files: readonly string[], topics: readonly DeclaredTopic[]): Promise<Resources> {
  try {
    return withOptions(files.length === 0 ? {} : await loadResources(files, process.env), { topics })
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    for (const line of error.message.split('\n')) process.stderr.write(`${printable(line)}\n`)
    return process.exit(exitCodes.usage)
  }
}

export async function applyDevResources(layout: Layout, resources: Resources, printer: EventPrinter): Promise<void> {
  const client = adminClientOf(layout)
  const warn = (text: string): void => printer.note(printable(text), 'yellow')
  try {
    const declared = layout.isSecure ? withoutUser(resources, adminUser, warn) : resources
    const plan = await applyResources(client, fitToBrokers(declared, layout.nodes.length, warn), {
      skipsUnenforced: true,
      ignoresKeptTopics: true,
      onChange: (it) => printer.note(printable(changeText(it))),
    })
    warningsOf(plan).forEach(warn)
  } finally {
    client.close()
  }
}
