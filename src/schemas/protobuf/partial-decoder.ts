// The library converts a message entirely or not at all. After a failure, this converts it field by field, and marks the fields that fail.
import {
  type DescExtension,
  type DescField,
  type DescMessage,
  fromBinary,
  type JsonObject,
  type JsonValue,
  type Registry,
} from '@bufbuild/protobuf'
import { BinaryReader, BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
import { FeatureSet_FieldPresence } from '@bufbuild/protobuf/wkt'
import { exceedsLimit, LimitError, Traversal } from '../traversal.ts'
import { unreadable } from '../markers.ts'
import { checkPayload } from './payload-check.ts'
import { formatProtoJson } from './proto-json.ts'
import { hasSpecialForm } from './sample.ts'

/** One occurrence of a field in a payload. */
interface Part {
  readonly number: number
  readonly wireType: WireType
  /** With the tag and the length. */
  readonly bytes: Uint8Array
  readonly content: Uint8Array
}

const failuresMax = 10_000

/** Changes the registry in place, so that a message converts without its required fields. */
export function withoutRequiredFields(registry: Registry): Registry {
  for (const field of [...registry].flatMap((it) => (it.kind === 'message' ? it.fields : [])))
    if (field.presence === FeatureSet_FieldPresence.LEGACY_REQUIRED) Object.assign(field, { presence: FeatureSet_FieldPresence.EXPLICIT })
  return registry
}

/** `registry` comes from `withoutRequiredFields`. Throws if the fields of the payload cannot be separated. */
export function decodePartially(root: DescMessage, payload: Uint8Array, registry: Registry): string {
  const traversal = new Traversal()
  let failures = 0

  function attempt(work: () => JsonValue, fallback: (error: unknown) => JsonValue): JsonValue {
    const depth = traversal.path.length
    try {
      return work()
    } catch (error) {
      if (exceedsLimit(error)) throw error
      if (++failures > failuresMax) throw new LimitError('the record has too many invalid fields')
      traversal.path.length = depth
      // The cause has no path, which the position of the marker already gives.
      return fallback(error instanceof Error ? (error.cause ?? error) : error)
    }
  }

  function convert(type: DescMessage, bytes: Uint8Array): JsonObject {
    checkPayload(type, bytes, registry)
    const json = formatProtoJson(type, fromBinary(type, bytes), registry)
    traversal.countOutput(json.length)
    return JSON.parse(json) as JsonObject
  }

  function readMessage(type: DescMessage, bytes: Uint8Array): JsonObject {
    const members = new Map(Object.entries(convert(type, new Uint8Array())))
    for (const [number, parts] of Map.groupBy(partsOf(bytes, traversal), (it) => it.number)) {
      const field = type.fields.find((it) => it.number === number) ?? registry.getExtensionFor(type, number)
      if (field !== undefined)
        members.set(
          field.jsonName,
          traversal.enter(field.name, () => readField(type, field, parts)),
        )
    }
    return Object.fromEntries(members)
  }

  function readField(type: DescMessage, field: DescField | DescExtension, parts: readonly Part[]): JsonValue {
    const read = (bytes: Uint8Array): JsonValue => convert(type, bytes)[field.jsonName] ?? null
    const readItem = (part: Part): JsonValue =>
      attempt(
        () => read(part.bytes),
        (error) => [readInvalid(field.message, [part], error)],
      )
    const readInvalidEntry = (part: Part, error: unknown): JsonValue => {
      const entry = Map.groupBy(partsOf(part.content, traversal), (it) => it.number)
      const keyOnly = new BinaryWriter()
        .tag(part.number, part.wireType)
        .bytes(joined(entry.get(1) ?? [], 'bytes'))
        .finish()
      const [key = ''] = Object.keys(read(keyOnly) ?? {})
      return { [key]: readInvalid(field.message, entry.get(2) ?? [], error) }
    }
    const readEntry = (part: Part): JsonValue =>
      attempt(
        () => read(part.bytes),
        (error) => readInvalidEntry(part, error),
      )
    const readMap = (): JsonValue => Object.fromEntries(parts.flatMap((it) => Object.entries(readEntry(it) as JsonObject)))
    return attempt(
      () => read(joined(parts, 'bytes')),
      (error) => {
        if (field.fieldKind === 'list') return parts.flatMap(readItem)
        if (field.fieldKind === 'map') return attempt(readMap, () => unreadable(error, joined(parts, 'bytes')))
        return readInvalid(field.message, parts, error)
      },
    )
  }

  function readInvalid(type: DescMessage | undefined, parts: readonly Part[], error: unknown): JsonValue {
    const content = joined(parts, 'content')
    const marker = (): JsonValue => unreadable(error, content)
    if (type === undefined || hasSpecialForm(type) || parts.some((it) => it.wireType !== WireType.LengthDelimited)) return marker()
    return attempt(() => readMessage(type, content), marker)
  }

  return JSON.stringify(hasSpecialForm(root) ? convert(root, payload) : readMessage(root, payload))
}

function partsOf(bytes: Uint8Array, traversal: Traversal): Part[] {
  const parts: Part[] = []
  for (const reader = new BinaryReader(bytes); reader.pos < reader.len; traversal.countValues(1)) {
    const start = reader.pos
    const [number, wireType] = reader.tag()
    const content = wireType === WireType.LengthDelimited ? reader.bytes() : reader.skip(wireType, number)
    parts.push({ number, wireType, content, bytes: bytes.subarray(start, reader.pos) })
  }
  return parts
}

function joined(parts: readonly Part[], member: 'bytes' | 'content'): Uint8Array {
  return parts.length === 1 && parts[0] !== undefined ? parts[0][member] : Buffer.concat(parts.map((it) => it[member]))
}
