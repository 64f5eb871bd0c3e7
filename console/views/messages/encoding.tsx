import { useState } from 'preact/hooks'
import type { TopicSchemas } from '../../../src/admin/http/api/schemas.ts'
import type { FieldName } from '../../../src/admin/records/decoded-record.ts'
import { Checkbox, TextField } from '../../ui/index.ts'
import { schemaTypeNames } from './field.tsx'

/** The controls for encoding a key or value, and the resulting part of the request. A field that has a subject is encoded by default. */
export function useEncoding(field: FieldName, schemas: TopicSchemas | undefined) {
  const [isOn, setOn] = useState(true)
  const [message, setMessage] = useState('')
  const found = schemas?.subjects.find((it) => it.field === field)
  if (found === undefined) return { request: undefined, controls: null }
  const { subject, version, type } = found
  const controls = (
    <>
      <Checkbox label={`Encode from JSON with ${subject}, version ${version} (${schemaTypeNames[type]})`} checked={isOn} onValue={setOn} />
      {isOn && type === 'PROTOBUF' && (
        <TextField
          label={`Message of the ${field}`}
          value={message}
          onValue={setMessage}
          hint="Leave it empty for the first message of the schema."
          mono
        />
      )}
    </>
  )
  return { request: isOn ? { version, message: message || undefined } : undefined, controls }
}
