/** Problems found while reading a Kafka cluster, one sentence each. */
export interface Findings {
  /** Problems that block the migration, each with its remedy. */
  readonly obstacles: string[]
  /** Metadata that is not migrated, because the metadata log cannot hold it. */
  readonly leftOut: string[]
}
