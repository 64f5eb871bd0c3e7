// The formats whose meaning here differs from the validator's. Consumers validate stored records, so a format must never change its meaning.
import { Validator } from '@cfworker/json-schema'

type FormatCheck = (text: string) => boolean

function builtIn(format: string): FormatCheck {
  const validator = new Validator({ format })
  return (text) => validator.is(text)
}

function matching(pattern: string, flags = 'i'): FormatCheck {
  const regex = new RegExp(`^(?:${pattern})$`, flags)
  return (text) => regex.test(text)
}

/** RFC 3986, section 3.2.2, except that an octet may have leading zeros. */
function ipLiteral(): string {
  const h16 = '[0-9a-f]{1,4}'
  const octet = '(?:25[0-5]|2[0-4]\\d|[01]?\\d\\d?)'
  const ls32 = `(?:${h16}:${h16}|(?:${octet}\\.){3}${octet})`
  const tails = [...[5, 4, 3, 2, 1, 0].map((count) => `(?:${h16}:){${count}}${ls32}`), h16, '']
  const shortened = tails.map((tail, at) => (at === 0 ? `::${tail}` : `(?:(?:${h16}:){0,${at - 1}}${h16})?::${tail}`))
  return `\\[(?:(?:${h16}:){6}${ls32}|${shortened.join('|')}|v[0-9a-f]+\\.[\\w\\-.~!$&'()*+,;=:]+)\\]`
}

/** RFC 3986, section 3. With `isReference`, the scheme and the path are optional, and double quotes need no encoding. */
function uri({ isReference }: { readonly isReference: boolean }): string {
  const character = (more: string): string => `(?:[\\w\\-.~!$&'()*+,;=${more}]|%[0-9a-f]{2})`
  const [optional, quote] = isReference ? ['?', '"'] : ['', '']
  const authority = `(?:${character(':')}*@)?(?:${ipLiteral()}|${character(quote)}*)(?::\\d*)?`
  const path = character(`${quote}:@/`)
  const query = character(`${quote}:@/?`)
  return `(?:[a-z][a-z0-9+\\-.]*:)${optional}(?://${authority}(?:/${path}*)?|(?!//)${path}+)${optional}(?:\\?${query}*)?(?:#${query}*)?`
}

/** A web address with a public host, after https://gist.github.com/dperini/729294. */
function url(): string {
  const privateRanges = '(?:10|127)(?:\\.\\d{1,3}){3}|(?:169\\.254|192\\.168|172\\.(?:1[6-9]|2\\d|3[01]))(?:\\.\\d{1,3}){2}'
  const [first, middle, last] = [
    '[1-9]\\d?|1\\d\\d|2[01]\\d|22[0-3]',
    '1?\\d{1,2}|2[0-4]\\d|25[0-5]',
    '[1-9]\\d?|1\\d\\d|2[0-4]\\d|25[0-4]',
  ]
  const address = `(?!${privateRanges})(?:${first})(?:\\.(?:${middle})){2}\\.(?:${last})`
  const letters = 'a-z\\u00a1-\\uffff'
  const name = `[${letters}0-9]+(?:[.-][${letters}0-9]+)*\\.[${letters}]{2,}`
  return `(?:https?|ftp)://(?:\\S+@)?(?:${address}|${name})(?::\\d{2,5})?(?:/\\S*)?`
}

export function createFormats(): Record<string, FormatCheck> {
  const label = '[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?'
  const isDateTime = builtIn('date-time')
  const isFragment = builtIn('json-pointer-uri-fragment')
  const isRelativePointer = builtIn('relative-json-pointer')
  const unchecked = (): boolean => true
  return {
    'date-time': (text) => isDateTime(text.replace(/\s/, ' ')),
    // The validator refuses a label such as `r3---cache`, which only the rules for international names reserve.
    hostname: matching(`(?=.{1,253}$)${label}(?:\\.${label})*`),
    'idn-email': unchecked,
    'idn-hostname': unchecked,
    iri: unchecked,
    'iri-reference': unchecked,
    'json-pointer-uri-fragment': (text) => !text.includes('?') && isFragment(text),
    'relative-json-pointer': (text) => !/^\d+[+-]/.test(text) && isRelativePointer(text),
    uri: matching(uri({ isReference: false })),
    'uri-reference': matching(uri({ isReference: true })),
    url: matching(url(), 'iu'),
  }
}
