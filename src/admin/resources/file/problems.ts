// Collects the problems of resource files, so that one error lists them all.
import { printable } from '../../../base/log-text.ts'
import { AdminError } from '../../../network/client/admin-error.ts'

export type Path = readonly unknown[]

interface Problem {
  readonly file: string
  readonly line: number
  readonly text: string
}

const problemsShownMax = 50

/** An instance knows the lines of one document. */
export class Problems {
  private readonly name: string
  private readonly lineByPath = new Map<string, number>()
  private readonly found: Problem[]
  constructor(name = 'resources', found: Problem[] = []) {
    this.name = name
    this.found = found
  }

  /** For another document or file, whose problems join the same error. */
  next(name = this.name): Problems {
    return new Problems(name, this.found)
  }

  setLine(path: Path, line: number): void {
    this.lineByPath.set(path.join('\n'), line)
  }

  /** 0 without a file. A missing key has the line of its parent. */
  private lineOf(path: Path): number {
    return this.lineByPath.get(path.join('\n')) ?? (path.length === 0 ? 0 : this.lineOf(path.slice(0, -1)))
  }

  placeOf(path: Path, line = this.lineOf(path)): string {
    return line === 0 ? this.name : `${this.name}:${line}`
  }

  add(path: Path, message: string, line = this.lineOf(path)): void {
    // A literal password in braces reads as a key, and so does `password:secret` without a space.
    const subject = path.join('.').replace(/^(users\..*?\.password)\b.*/s, '$1')
    this.found.push({ file: this.name, line, text: printable([this.placeOf(path, line), subject, message].filter(Boolean).join(': ')) })
  }

  /** For a problem that prevents further checks. */
  fail(path: Path, message: string, line?: number): never {
    this.add(path, message, line)
    throw this.error()
  }

  throwIfAny(): void {
    if (this.found.length > 0) throw this.error()
  }

  private error(): AdminError {
    const byFile = [...Map.groupBy(this.found, (it) => it.file).values()]
    const lines = [...new Set(byFile.flatMap((own) => own.toSorted((a, b) => a.line - b.line)).map((it) => it.text))]
    const omitted = lines.splice(problemsShownMax).length
    return new AdminError('INVALID_ARGUMENT', [...lines, ...(omitted > 0 ? [`And ${omitted} more.`] : [])].join('\n'))
  }
}
