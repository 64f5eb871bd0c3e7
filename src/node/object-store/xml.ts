// The XML of S3 and STS. The elements that are read here have no attributes, and do not contain elements of the same name.

const entities: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }

/** The unparsed content of each element `name`. */
export function elementsOf(xml: string, name: string): readonly string[] {
  return xml
    .split(`<${name}>`)
    .slice(1)
    .map((it) => it.split(`</${name}>`, 1).join(''))
}

/** The text of the first element `name`; empty if there is none. */
export function textOf(xml: string, name: string): string {
  const [text = ''] = elementsOf(xml, name)
  return text.replace(/&(?:(amp|lt|gt|quot|apos)|#(\d{1,6}|x[\da-fA-F]{1,5}));/g, (_, entity = '', code: string) => {
    return entities[entity] ?? String.fromCodePoint(Number(`0${code}`))
  })
}

export function escapeXml(text: string): string {
  return text.replace(/[&<>"'\r\n]/g, (it) => `&#${it.charCodeAt(0)};`)
}
