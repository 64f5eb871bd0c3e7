// The age of the last backups. An overdue backup leaves the cluster healthy, so that it does not hold up a rolling restart. Pure.
import { shellQuoted } from '../../base/shell-quoted.ts'
import type { BackupAge, HealthReport } from '../../protocol/health-fields.ts'
import { ageText } from '../age-text.ts'

interface BrokerReports {
  readonly brokers: readonly { readonly report?: HealthReport | undefined }[]
}

/** Every broker reports the same list, unless it runs Kafka. */
export function backupAges({ brokers }: BrokerReports): readonly BackupAge[] {
  return brokers.find((it) => it.report?.backups !== undefined)?.report?.backups ?? []
}

export function backupAgeText({ id, location, selection, ageMs }: BackupAge): string {
  return `${id}${selection === '' ? '' : ` of ${selection}`} in ${location} is ${ageText(ageMs)} old`
}

export function backupWarnings(state: BrokerReports): string[] {
  return backupAges(state)
    .filter((it) => it.ageMs > it.maxAgeMs)
    .map((it) => {
      const forget = `odradek backup forget ${it.location}${it.selection === '' ? '' : ` --selection ${shellQuoted(it.selection)}`}`
      const remedy = `Check the timer and the output of "odradek backup create". If these backups have ended, run "${forget}".`
      return `The last good backup ${backupAgeText(it)}; the limit is ${ageText(it.maxAgeMs)}. ${remedy}`
    })
}
