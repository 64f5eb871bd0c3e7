// Every entry point checks the version before it uses anything that an older Node lacks (decision 0008), so this file uses nothing new.

export const nodeVersionMin = '26.15'

/** The sentence for a user of an older Node, or null if `version`, such as `v26.15.1` or `26.15.1`, is supported. */
export function nodeVersionProblem(version: string): string | null {
  const number = version.replace(/^v/, '')
  const [major = 0, minor = 0] = number.split('.').map(Number)
  const [majorMin = 0, minorMin = 0] = nodeVersionMin.split('.').map(Number)
  if (major > majorMin || (major === majorMin && minor >= minorMin)) return null
  return `Odradek needs Node ${nodeVersionMin} or newer, but this is Node ${number}.`
}
