// A few bytes can describe billions of values, such as an Avro array of nulls, so the size of a payload does not bound the work.
import { messageOf, truncated } from '../base/log-text.ts'
import { SchemaError } from './codec.ts'

const depthMax = 100
const valuesMax = 1_000_000
const outputLengthMax = 32 * 1024 * 1024
const pathLengthMax = 200

export class LimitError extends SchemaError {}

export function exceedsLimit(error: unknown): boolean {
  return error instanceof LimitError || (error instanceof Error && exceedsLimit(error.cause))
}

/** Tracks the position in one value, to enforce the limits and to name the field in errors. */
export class Traversal {
  /** Field names, map keys and array indexes. After an error, it still leads to the value that failed. */
  readonly path: (string | number)[] = []
  private values = 0
  private outputLength = 0

  /** Runs the whole traversal, and adds the path to its error. */
  run<T>(visit: () => T): T {
    try {
      return visit()
    } catch (error) {
      const steps = this.path.map((step) => (typeof step === 'number' ? `[${step}]` : `.${step}`))
      const path = truncated(steps.join('').replace(/^\./, ''), pathLengthMax)
      throw new SchemaError(path === '' ? messageOf(error) : `field ${path}: ${messageOf(error)}`, { cause: error })
    }
  }

  enter<T>(step: string | number, visit: () => T): T {
    if (this.path.push(step) > depthMax) throw new LimitError(`the value is nested more than ${depthMax} levels deep`)
    this.countValues(1)
    const result = visit()
    this.path.pop()
    return result
  }

  countValues(count: number): void {
    this.values += count
    if (this.values > valuesMax) throw new LimitError(`the record has more than ${valuesMax} values`)
  }

  /** `length` is in characters of JSON, or in bytes of a payload. */
  countOutput(length: number): void {
    this.outputLength += length
    if (this.outputLength > outputLengthMax) throw new LimitError(`the result is larger than ${outputLengthMax / 2 ** 20} MiB`)
  }
}
