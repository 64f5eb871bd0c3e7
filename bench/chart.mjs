// An SVG bar chart of ratios, for light and dark backgrounds. Each case has one bar that starts at 1 on a logarithmic scale. A bar to the
// right means that Odradek is better, whether the case wants a high or a low result.

/** @typedef {{ title: string, better: number, range?: { min: number, max: number }, isUnclear?: boolean }} Line `better`: the factor by which Odradek is better (below 1: worse) */

const width = 1030
const labelWidth = 420
const figureWidth = 130
const rowHeight = 26
const top = 50
const bottom = 30
const decades = { least: 0.1, most: 100 }
const marks = [0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50, 100]

const style = `
    text { font: 13px system-ui, sans-serif; fill: #24292f }
    .small { font-size: 11px; fill: #57606a }
    .head { font-size: 15px; font-weight: 600 }
    .grid { stroke: #d0d7de; stroke-width: 1 }
    .one { stroke: #57606a; stroke-width: 1.5 }
    .range { stroke: #24292f; fill: none }
    .won { fill: #1a7f64 }
    .lost { fill: #bc4c00 }
    @media (prefers-color-scheme: dark) {
      text { fill: #e6edf3 }
      .small { fill: #9198a1 }
      .grid { stroke: #3d444d }
      .one { stroke: #9198a1 }
      .range { stroke: #e6edf3 }
      .won { fill: #3fb68b }
      .lost { fill: #e3893f }
    }`

const escapes = { '&': '&amp;', '<': '&lt;', '>': '&gt;', '"': '&quot;' }

/** @param {string} text */
const escaped = (text) => text.replace(/[&<>"]/g, (sign) => escapes[/** @type {keyof typeof escapes} */ (sign)])

/** The x coordinate of a ratio. @param {number} ratio */
function x(ratio) {
  const within = Math.min(decades.most, Math.max(decades.least, ratio))
  const share = Math.log(within / decades.least) / Math.log(decades.most / decades.least)
  return Math.round((labelWidth + share * (width - labelWidth - figureWidth)) * 10) / 10
}

/** @param {Line} line */
export const isLost = ({ better, isUnclear }) => better < 1 && !isUnclear

/** @param {Line} line */
export function verdictText({ better, isUnclear }) {
  if (isUnclear) return 'within the noise'
  const factor = Math.max(better, 1 / better)
  return `${factor.toFixed(factor >= 10 ? 0 : factor >= 2 ? 1 : 2)} × ${better >= 1 ? 'better' : 'worse'}`
}

/** @param {Line} line @param {number} index */
function row(line, index) {
  const { title, better, range, isUnclear } = line
  const y = top + index * rowHeight
  const from = Math.min(x(1), x(better))
  const length = Math.max(1, Math.abs(x(better) - x(1)))
  const middle = y + rowHeight / 2 + 4
  const bar = `<rect class="${better >= 1 ? 'won' : 'lost'}" x="${from}" y="${y + 5}" width="${length.toFixed(1)}" height="${rowHeight - 10}" rx="2"/>`
  return [
    `<text x="${labelWidth - 12}" y="${middle}" text-anchor="end">${escaped(title)}</text>`,
    ...(isUnclear ? [] : [bar]),
    ...(range === undefined ? [] : [`<path class="range" d="M${x(range.min)} ${y + rowHeight / 2 - 4}v8m0 -4H${x(range.max)}m0 -4v8"/>`]),
    `<text x="${width - figureWidth + 12}" y="${middle}"${isLost(line) ? ' class="lost"' : ''}>${verdictText(line)}</text>`,
  ]
}

/** @param {readonly Line[]} lines @param {string} title */
export function chart(lines, title) {
  const height = top + lines.length * rowHeight + bottom
  const end = height - bottom
  const grid = marks.flatMap((mark) => [
    `<line class="${mark === 1 ? 'one' : 'grid'}" x1="${x(mark)}" y1="${top - 6}" x2="${x(mark)}" y2="${end}"/>`,
    `<text class="small" x="${x(mark)}" y="${end + 16}" text-anchor="middle">${mark}</text>`,
  ])
  const parts = [
    `<style>${style}\n  </style>`,
    `<title>${escaped(title)}</title>`,
    `<text class="head" x="12" y="24">${escaped(title)}</text>`,
    ...grid,
    ...lines.flatMap(row),
  ]
  const open = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}" role="img">`
  return `${open}\n  ${parts.join('\n  ')}\n</svg>\n`
}
