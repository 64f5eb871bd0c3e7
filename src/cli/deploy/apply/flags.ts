// The options of `odradek deploy`, which command.ts declares.
import type { SettingFlags } from '../intent.ts'
import type { SignOnFlags } from '../sign-on-options.ts'
import type { RollOptions } from './roll.ts'

export interface ApplyFlags extends SettingFlags, SignOnFlags, RollOptions {
  readonly cluster: string
  readonly dryRun?: boolean
  readonly exitCode?: boolean
  readonly save?: boolean
  readonly history?: boolean
  readonly allowLoss?: readonly string[] | undefined
  readonly skipReleaseCheck?: boolean
  readonly archive?: string
  readonly rollback?: boolean
  readonly restart?: boolean
  readonly host?: readonly string[]
  readonly keepEdits?: boolean
  readonly discardEdits?: boolean
  readonly sshUser?: string
  readonly sshOption?: string[]
}
