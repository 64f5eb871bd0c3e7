const firstCapacity = 32

/** A growable array of numbers that uses eight bytes per element. */
export class NumberColumn {
  private array = new Float64Array(firstCapacity)
  private used = 0

  get length(): number {
    return this.used
  }

  push(value: number): number {
    if (this.used === this.array.length) this.grow()
    this.array[this.used] = value
    this.used += 1
    return this.used - 1
  }

  /** Returns NaN for an index beyond the end. */
  at(index: number): number {
    return index < this.used ? (this.array[index] ?? NaN) : NaN
  }

  set(index: number, value: number): void {
    if (index < this.used) this.array[index] = value
  }

  private grow(): void {
    const wider = new Float64Array(this.array.length * 2)
    wider.set(this.array)
    this.array = wider
  }
}

/** Numbers distinct values from 0, in order of first appearance. */
export class Interned<T> {
  private readonly numbers = new Map<T, number>()
  private readonly values: T[] = []

  get size(): number {
    return this.values.length
  }

  add(value: T): number {
    const known = this.numbers.get(value)
    if (known !== undefined) return known
    const number = this.values.length
    this.numbers.set(value, number)
    this.values.push(value)
    return number
  }

  /** Returns -1 for a value that was never added. */
  find(value: T): number {
    return this.numbers.get(value) ?? -1
  }

  at(number: number): T {
    const value = this.values[number]
    if (value === undefined) throw new RangeError(`index ${number} is out of range for ${this.values.length} values`)
    return value
  }
}
