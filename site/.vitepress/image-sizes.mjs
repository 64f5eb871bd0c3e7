import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** The width and height in pixels, from the IHDR chunk of a PNG or the root element of an SVG. */
function sizeOf(file) {
  const bytes = readFileSync(file)
  if (file.endsWith('.png')) return [bytes.readUInt32BE(16), bytes.readUInt32BE(20)]
  const size = /<svg[^>]* width="([\d.]+)" height="([\d.]+)"/.exec(bytes.toString())
  if (size === null) throw new Error(`${file} must be a PNG, or an SVG with a width and a height`)
  return size.slice(1)
}

/** Reserves the space of each image. Otherwise an image that loads late pushes the linked section out of view. */
export function sizeImages({ renderer: { rules } }) {
  const render = rules.image
  rules.image = (tokens, index, options, page, renderer) => {
    const image = tokens[index]
    const [width, height] = sizeOf(join(dirname(page.path), image.attrGet('src')))
    image.attrSet('width', String(width))
    image.attrSet('height', String(height))
    return render(tokens, index, options, page, renderer)
  }
}
