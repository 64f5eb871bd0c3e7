/** The most broker processes that one `odradek server` runs. */
export const serverBrokersMax = 64

export type Role = 'broker' | 'controller'

/** One entry of `server.properties`. */
export interface PropertyEntry {
  readonly name: string
  readonly value: string
  /** 1-based. 0 if the entry is not from a file (a command-line option, or the caller's default). */
  readonly line: number
}

/** The unparsed values of one configuration source, by key. */
export type ConfigLayer = ReadonlyMap<string, string>

/** `no-effect` marks a valid but unused key; a caller may list all those in one line. The others name a feature of Kafka. */
export type ProblemReason = 'no-effect' | 'kerberos' | 'java-plugin' | 'tiered-storage'

export interface ConfigProblem {
  /** 0 if the problem has no specific line. */
  readonly line: number
  readonly name: string
  /** One sentence for the operator, with a remedy. It does not repeat the line or the key. */
  readonly message: string
  readonly reason?: ProblemReason | undefined
}

/** Reports a problem with the property `name`. */
export type ReportProblem = (name: string, message: string, reason?: ProblemReason) => void

/** The entries of a file, with the findings about its encoding and escapes. Duplicate names are kept. */
export interface PropertiesFile {
  readonly entries: readonly PropertyEntry[]
  readonly problems: readonly ConfigProblem[]
  readonly warnings: readonly ConfigProblem[]
}
