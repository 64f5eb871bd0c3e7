// Prints JSON without white space, and without rounding numbers.
import { splitNumber } from 'lossless-json'
import { type ExactJson, isNumber, isObject } from '../exact-json.ts'

export function compactJson(value: ExactJson, printNumber = (digits: string) => digits): string {
  if (isNumber(value)) return printNumber(value.value)
  if (Array.isArray(value)) return `[${value.map((it) => compactJson(it, printNumber)).join()}]`
  if (!isObject(value)) return JSON.stringify(value)
  const members = Object.entries(value).map(([name, it]) => `${JSON.stringify(name)}:${compactJson(it, printNumber)}`)
  return `{${members.join()}}`
}

export function sortedJson(value: ExactJson): ExactJson {
  if (Array.isArray(value)) return value.map(sortedJson)
  return isObject(value) ? Object.fromEntries(sortedMembers(Object.entries(value))) : value
}

export function sortedMembers(members: readonly [string, ExactJson][]): [string, ExactJson][] {
  return members.toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([name, it]) => [name, sortedJson(it)])
}

/** Equal for values that differ only in the order of members and in the spelling of numbers, such as 1 and 1.0. */
export function jsonIdentity(value: ExactJson): string {
  return compactJson(sortedJson(value), (text) => {
    const { sign, digits, exponent } = splitNumber(text)
    return digits === '0' ? '0' : `${sign}${digits}e${exponent}`
  })
}
