import { type DescField, type DescMessage, type JsonValue, ScalarType } from '@bufbuild/protobuf'
import { FeatureSet_FieldPresence, isWrapperDesc } from '@bufbuild/protobuf/wkt'

/** Below this depth, only required messages appear. Messages that refer to each other would otherwise multiply. */
const optionalDepthMax = 5

const specialForms = new Map<string, JsonValue>([
  ['google.protobuf.Timestamp', '1970-01-01T00:00:00Z'],
  ['google.protobuf.Duration', '0s'],
  ['google.protobuf.FieldMask', ''],
  ['google.protobuf.Any', {}],
  ['google.protobuf.Struct', {}],
  ['google.protobuf.Value', 'text'],
  ['google.protobuf.ListValue', []],
  ['confluent.type.Decimal', '0.00'],
])

/** Whether the JSON of the message is something other than an object of its fields. */
export function hasSpecialForm(type: DescMessage): boolean {
  return specialForms.has(type.typeName) || isWrapperDesc(type)
}

/** ProtoJSON with every field, the first member of each oneof, and one item in each list and map. */
export function protobufSample(type: DescMessage, enclosing: readonly DescMessage[] = []): JsonValue {
  if (hasSpecialForm(type)) return specialForms.get(type.typeName) ?? scalarSample(type.fields[0]?.scalar)
  const path = [...enclosing, type]
  const isShown = (field: DescField): boolean => {
    if (field.oneof !== undefined && field.oneof.fields[0] !== field) return false
    if (field.message === undefined || field.presence === FeatureSet_FieldPresence.LEGACY_REQUIRED) return true
    return path.length < optionalDepthMax && !path.includes(field.message)
  }
  const valueOf = (field: DescField): JsonValue => {
    const item =
      field.message === undefined ? (field.enum?.values[0]?.name ?? scalarSample(field.scalar)) : protobufSample(field.message, path)
    if (field.fieldKind === 'map') return { [String(scalarSample(field.mapKey))]: item }
    return field.fieldKind === 'list' ? [item] : item
  }
  return Object.fromEntries(type.fields.filter(isShown).map((it) => [it.jsonName, valueOf(it)]))
}

function scalarSample(type: ScalarType | undefined): string | number | boolean {
  if (type === ScalarType.STRING) return 'text'
  if (type === ScalarType.BYTES) return ''
  return type === ScalarType.BOOL ? false : 0
}
