import { type OutputUnit, Validator } from '@cfworker/json-schema'
import { createFormats } from './formats.ts'
import { type JsonSchema, type LinkedJsonSchema, type LinkedObject, percentDecoded } from './linker.ts'
import { falseUri, Translator } from './translator.ts'

const violationsShownMax = 3
/** For one value, if the translation may apply subschemas again: with recursion, that takes exponential time. A few seconds of work. */
const evaluationsMax = 5_000_000

let formats: ReturnType<typeof createFormats> | undefined

/** Validates values with a linked schema, or with one of its subschemas. */
export class JsonValidator {
  private readonly root: JsonSchema
  private readonly translator: Translator
  private readonly validator: Validator
  private readonly uris = new Map<LinkedObject, string>()

  constructor(linked: LinkedJsonSchema) {
    this.root = linked.root
    this.translator = new Translator(linked)
    formats ??= createFormats()
    const maxEvaluations = linked.hasUnevaluated ? evaluationsMax : Infinity
    this.validator = new Validator(false, { retrievalURI: falseUri, defaultDraft: '2019-09', formats, maxEvaluations })
  }

  accepts(value: unknown, schema: JsonSchema): boolean {
    return this.errorsOf(value, schema).length === 0
  }

  /** Why the root schema refuses the value, or null if it accepts it. */
  violationOf(value: unknown): string | null {
    const errors = this.errorsOf(value, this.root)
    if (errors.length === 0) return null
    // The validator lists each enclosing value before the value that failed. Only the innermost errors give a reason.
    const location = errors.reduce((inner, it) => (it.instanceLocation.startsWith(`${inner}/`) ? it.instanceLocation : inner), '#')
    const innermost = errors.filter((it) => it.instanceLocation === location && it.keyword !== '$ref' && it.keyword !== 'false')
    const reasons = innermost.slice(0, violationsShownMax).map((it) => this.reasonOf(it))
    const reason = reasons.join(' ').replace(/\.$/, '') || 'the schema does not allow it'
    return location === '#' ? reason : `field ${percentDecoded(location.slice(2)).replaceAll('/', '.')}: ${reason}`
  }

  private errorsOf(value: unknown, schema: JsonSchema): readonly OutputUnit[] {
    const target = typeof schema === 'boolean' ? schema : this.uris.getOrInsertComputed(schema, () => this.register(schema))
    return this.validator.validateAt(value, target).errors
  }

  private register(schema: LinkedObject): string {
    const uri = this.translator.uriOf(schema)
    for (const [retrievalURI, document] of this.translator.newDocuments()) this.validator.addSchema(document, { retrievalURI })
    return uri
  }

  /** The validator's messages leave out the allowed values. */
  private reasonOf({ keyword, error, absoluteKeywordLocation }: OutputUnit): string {
    if ((keyword !== 'const' && keyword !== 'enum') || absoluteKeywordLocation === undefined) return error
    const schema = this.validator.resolve(absoluteKeywordLocation.replace(/\/\w+$/, ''))
    if (typeof schema !== 'object') return error
    return `Instance does not match ${keyword === 'enum' ? 'any of ' : ''}${JSON.stringify(schema[keyword])}.`
  }
}
