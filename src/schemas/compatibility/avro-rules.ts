// The rules of "Schema Resolution" in the Avro specification.
import { type AvroModel, type FieldModel, isValidDefault, simpleName, typeName } from './avro-model.ts'
import { type Budget, type Problem, problem, Verdicts, within } from './comparison.ts'

/** The other types that can read each writer's type. */
const promotions: Partial<Record<AvroModel['kind'], readonly string[]>> = {
  int: ['long', 'float', 'double'],
  long: ['float', 'double'],
  float: ['double'],
  string: ['bytes'],
  bytes: ['string'],
}

export function avroProblems(readerRoot: AvroModel, writerRoot: AvroModel, budget: Budget): readonly Problem[] {
  const verdicts = new Verdicts()

  function compare(reader: AvroModel, writer: AvroModel): readonly Problem[] {
    if (writer.kind === 'union') return writer.branches.flatMap((it) => compare(reader, it))
    const branches = reader.kind === 'union' ? reader.branches : [reader]
    budget.spend(branches.length)
    const candidates = branches.filter((it) => matches(it, writer))
    const match = candidates.find((it) => typeName(it) === typeName(writer)) ?? candidates[0]
    if (match !== undefined) return verdicts.of([match, writer], () => compareMatching(match, writer))
    const advice =
      reader.kind === writer.kind ? `Add the alias ${typeName(writer)} to the reader` : "Keep the writer's type, alone or in a union"
    return problem(`the reader's type ${typeName(reader)} cannot read the writer's ${typeName(writer)}. ${advice}`)
  }

  function compareMatching(reader: AvroModel, writer: AvroModel): readonly Problem[] {
    if ('items' in reader && 'items' in writer) return within(reader.kind === 'map' ? '.*' : '[]', compare(reader.items, writer.items))
    if (reader.kind === 'record' && writer.kind === 'record') {
      return [...reader.fields.values()].flatMap((it) => within(`.${it.name}`, compareField(it, writer.fields)))
    }
    if (reader.kind === 'enum' && writer.kind === 'enum') {
      budget.spend(writer.symbols.size)
      const missing = [...writer.symbols].filter((it) => !reader.symbols.has(it)).join(', ')
      if (missing === '' || reader.hasDefault) return []
      return problem(
        `the reader's enum ${reader.name} lacks the writer's ${missing}. Keep the symbols, or give the reader's enum a default`,
      )
    }
    if (reader.kind === 'fixed' && writer.kind === 'fixed' && reader.size !== writer.size) {
      return problem(`${reader.name} has ${reader.size} bytes in the reader, but ${writer.size} in the writer. Keep the size`)
    }
    const [read, written] = [reader, writer].map((it) => ('decimal' in it ? it.decimal : null))
    if (!read || !written || (read.scale === written.scale && read.precision >= written.precision)) return []
    return problem(
      `the reader's decimal(${read.precision}, ${read.scale}) cannot read the writer's decimal(${written.precision}, ${written.scale}). ` +
        'Keep the scale, and do not lower the precision',
    )
  }

  function compareField(field: FieldModel, writerFields: ReadonlyMap<string, FieldModel>): readonly Problem[] {
    budget.spend(1 + field.aliases.length)
    const [match, other] = [...new Set([field.name, ...field.aliases])].flatMap((it) => writerFields.get(it) ?? [])
    if (match && other) return problem(`the reader's field matches both ${match.name} and ${other.name} of the writer. Remove an alias`)
    if (match) return compare(field.type, match.type)
    if (field.defaultValue === undefined) {
      return problem('the writer lacks this field, and the reader has no default for it. Give it a default, or an alias if it was renamed')
    }
    if (isValidDefault(field.type, field.defaultValue, budget)) return []
    return problem(`the writer lacks this field, and the reader's default is not of the type ${typeName(field.type)}. Correct the default`)
  }

  return compare(readerRoot, writerRoot)
}

function matches(reader: AvroModel, writer: AvroModel): boolean {
  if (reader.kind !== writer.kind) return promotions[writer.kind]?.includes(reader.kind) ?? false
  if (!('name' in reader && 'name' in writer)) return true
  return simpleName(reader.name) === simpleName(writer.name) || reader.aliases.includes(writer.name)
}
