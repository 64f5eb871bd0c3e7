import { readFileSync, realpathSync } from 'node:fs'
import { isAbsolute, join } from 'node:path'

/** The version of the release that a command runs, from an archive or from npm. Both have the program in dist/app. Null if unknown. */
export function programVersion(command: readonly string[]): string | null {
  const program = command.at(-1) ?? ''
  if (!isAbsolute(program)) return null
  try {
    const { name, version } = JSON.parse(readFileSync(join(realpathSync(program), '../../../package.json'), 'utf8')) as Record<
      string,
      unknown
    >
    return name === 'odradek' && typeof version === 'string' ? version : null
  } catch {
    // The command is a wrapper, or the release is damaged. Neither may prevent its replacement.
    return null
  }
}
