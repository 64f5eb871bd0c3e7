/** Lines and columns count from 0, as in Stryker's instrumenter. */
export interface Position {
  readonly line: number
  readonly column: number
}

/** The fields of the instrumenter's mutants that are used here. */
export interface Mutant {
  readonly id: string
  readonly mutatorName: string
  /** The replaced source text. The end is exclusive. */
  readonly location: { readonly start: Position; readonly end: Position }
  readonly replacement: string
}
