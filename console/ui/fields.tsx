import type { ComponentChildren } from 'preact'
import { useEffect, useId, useRef } from 'preact/hooks'

interface ValueProps<T> {
  readonly label: string
  readonly value: T
  readonly onValue: (value: NoInfer<T>) => void
  readonly disabled?: boolean | undefined
}

interface Help {
  readonly hint?: ComponentChildren
  readonly error?: string | undefined
}

interface Options<T> {
  readonly options: readonly { readonly value: T; readonly label: string }[]
}

function Field({ id, label, hint, error, children }: Help & { id: string; label: ComponentChildren; children: ComponentChildren }) {
  return (
    <div class="field">
      <label class="label" for={id}>
        {label}
      </label>
      {children}
      {(error ?? hint) !== undefined && (
        <span id={`${id}-help`} class={error === undefined ? 'small muted' : 'small field-error'}>
          {error ?? hint}
        </span>
      )}
    </div>
  )
}

const [rowsMin, rowsMax] = [5, 14]

interface TextFieldProps extends Omit<ValueProps<string>, 'label'>, Help {
  readonly label: ComponentChildren
  readonly type?: 'text' | 'number' | 'password' | 'datetime-local'
  readonly placeholder?: string | undefined
  readonly autocomplete?: string
  readonly multiline?: boolean
  readonly mono?: boolean
  readonly required?: boolean
  readonly autofocus?: boolean
}

export function TextField({ label, onValue, hint, error, type = 'text', multiline, mono, autofocus, ...rest }: TextFieldProps) {
  const id = useId()
  const input = useRef<HTMLInputElement>(null)
  useEffect(() => {
    if (autofocus) input.current?.focus()
  }, [])
  // Preact's types accept no union of input types.
  const typeAttribute = { type } as { type: 'text' }
  const shared = {
    autocomplete: 'off',
    ...rest,
    id,
    class: mono ? 'input mono' : 'input',
    spellcheck: false,
    'aria-invalid': error !== undefined,
    'aria-describedby': (error ?? hint) === undefined ? undefined : `${id}-help`,
    onInput: (event: { currentTarget: { value: string } }) => onValue(event.currentTarget.value),
  }
  return (
    <Field id={id} label={label} hint={hint} error={error}>
      {multiline ? (
        <textarea rows={Math.min(rowsMax, Math.max(rowsMin, rest.value.split('\n').length))} {...shared} />
      ) : (
        <input ref={input} {...typeAttribute} {...shared} />
      )}
    </Field>
  )
}

export function SelectField<T extends string>({
  label,
  value,
  onValue,
  options,
  hint,
  error,
  disabled,
}: ValueProps<T> & Options<T> & Help) {
  const id = useId()
  return (
    <Field id={id} label={label} hint={hint} error={error}>
      <select id={id} class="input" value={value} disabled={disabled} onChange={(event) => onValue(event.currentTarget.value as T)}>
        {options.map((option) => (
          <option key={option.value} value={option.value}>
            {option.label}
          </option>
        ))}
      </select>
    </Field>
  )
}

export function FileField({ label, onValue, hint, multiple }: Omit<ValueProps<File[]>, 'value'> & Help & { multiple?: boolean }) {
  const id = useId()
  return (
    <Field id={id} label={label} hint={hint}>
      <input
        id={id}
        type="file"
        class="file-input"
        multiple={multiple}
        onChange={(event) => onValue([...(event.currentTarget.files ?? [])])}
      />
    </Field>
  )
}

export function Checkbox({ label, checked, onValue, disabled }: Omit<ValueProps<boolean>, 'value'> & { checked: boolean }) {
  return (
    <label class="checkbox">
      <input type="checkbox" checked={checked} disabled={disabled} onChange={(event) => onValue(event.currentTarget.checked)} />
      {label}
    </label>
  )
}

/** The `/` key moves the focus to the first search field of the page. */
export function SearchField({ label, value, onValue, placeholder }: ValueProps<string> & { placeholder?: string }) {
  return (
    <div class="search">
      <input
        type="search"
        class="input"
        aria-label={label}
        aria-keyshortcuts="/"
        placeholder={placeholder ?? label}
        spellcheck={false}
        value={value}
        onInput={(event) => onValue(event.currentTarget.value)}
      />
      <kbd aria-hidden="true">/</kbd>
    </div>
  )
}

export function Segmented<T extends string>({ label, value, onValue, options }: ValueProps<T> & Options<T>) {
  return (
    <div class="segmented" role="group" aria-label={label}>
      {options.map((option) => (
        <button key={option.value} type="button" aria-pressed={option.value === value} onClick={() => onValue(option.value)}>
          {option.label}
        </button>
      ))}
    </div>
  )
}
