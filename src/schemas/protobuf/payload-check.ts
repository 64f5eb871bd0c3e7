// Checks the structure of a payload before the library decodes it. The library does not limit the number of values, and its errors do
// not name the field.
import { type DescExtension, type DescField, type DescMessage, fromBinary, type Registry, ScalarType } from '@bufbuild/protobuf'
import { BinaryReader, WireType } from '@bufbuild/protobuf/wire'
import { AnySchema, FeatureSet_FieldPresence } from '@bufbuild/protobuf/wkt'
import { SchemaError } from '../codec.ts'
import { utf8Text } from '../exact-json.ts'
import { Traversal } from '../traversal.ts'

/** The type of one value. With neither property, it is an enum. */
export type ValueType = Pick<DescField, 'scalar' | 'message'>

export function checkPayload(type: DescMessage, payload: Uint8Array, registry: Registry): { readonly hasUnknownFields: boolean } {
  let hasUnknownFields = false
  const traversal = new Traversal()

  function checkMessage(message: DescMessage, reader: BinaryReader): void {
    // Absent fields count too, because the JSON shows their defaults.
    const shown = message.fields.filter((it) => it.presence === FeatureSet_FieldPresence.IMPLICIT)
    traversal.countValues(shown.length)
    traversal.countOutput(shown.reduce((sum, it) => sum + it.jsonName.length, 0))
    while (reader.pos < reader.len) {
      const [number, wireType] = reader.tag()
      if (wireType === WireType.EndGroup) return
      const field = message.fields.find((it) => it.number === number) ?? registry.getExtensionFor(message, number)
      hasUnknownFields ||= field === undefined
      traversal.enter(field?.name ?? `#${number}`, () => {
        if (field === undefined) reader.skip(wireType, number)
        else checkField(field, wireType, reader)
      })
    }
  }

  function checkField(field: DescField | DescExtension, wireType: WireType, reader: BinaryReader): void {
    if (field.fieldKind === 'map') {
      expectWireType(WireType.LengthDelimited, wireType)
      for (const entry = new BinaryReader(reader.bytes()); entry.pos < entry.len;) {
        const [number, entryWireType] = entry.tag()
        if (number > 2) entry.skip(entryWireType, number)
        else checkValue(number === 1 ? { scalar: field.mapKey, message: undefined } : field, entryWireType, entry)
      }
    } else if (field.message !== undefined && field.delimitedEncoding) {
      expectWireType(WireType.StartGroup, wireType)
      checkMessage(field.message, reader)
    } else if (field.fieldKind === 'list' && wireType === WireType.LengthDelimited && wireTypeOf(field) !== wireType) {
      for (const packed = new BinaryReader(reader.bytes()); packed.pos < packed.len; packed.skip(wireTypeOf(field)))
        traversal.countValues(1)
    } else checkValue(field, wireType, reader)
  }

  function checkValue(value: ValueType, wireType: WireType, reader: BinaryReader): void {
    expectWireType(wireTypeOf(value), wireType)
    if (value.message?.typeName === AnySchema.typeName) checkAny(reader.bytes())
    else if (value.message !== undefined) checkMessage(value.message, new BinaryReader(reader.bytes()))
    else if (value.scalar === ScalarType.STRING) traversal.countOutput(utf8Text(reader.bytes()).length)
    else traversal.countOutput(reader.skip(wireType).length)
  }

  function checkAny(bytes: Uint8Array): void {
    const { typeUrl, value } = fromBinary(AnySchema, bytes)
    if (typeUrl === '') return
    const message = registry.getMessage(typeNameOf(typeUrl))
    if (message === undefined) throw new SchemaError(`the type ${typeNameOf(typeUrl)} is not defined in the schema or its imports`)
    if (message.typeName === AnySchema.typeName) traversal.enter('value', () => checkAny(value))
    else checkMessage(message, new BinaryReader(value))
  }

  traversal.run(() => checkMessage(type, new BinaryReader(payload)))
  return { hasUnknownFields }
}

/** The message name in the type URL of an `Any`. */
export function typeNameOf(typeUrl: string): string {
  return typeUrl.slice(typeUrl.lastIndexOf('/') + 1)
}

function expectWireType(expected: WireType, actual: WireType): void {
  if (actual !== expected) throw new SchemaError(`expected the wire type ${WireType[expected]}, got ${WireType[actual]}`)
}

function wireTypeOf({ scalar, message }: ValueType): WireType {
  if (message !== undefined || scalar === ScalarType.STRING || scalar === ScalarType.BYTES) return WireType.LengthDelimited
  if (scalar === ScalarType.DOUBLE || scalar === ScalarType.FIXED64 || scalar === ScalarType.SFIXED64) return WireType.Bit64
  if (scalar === ScalarType.FLOAT || scalar === ScalarType.FIXED32 || scalar === ScalarType.SFIXED32) return WireType.Bit32
  return WireType.Varint
}
