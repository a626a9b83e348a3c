// The common parts of all charts: a card with a title, light and dark colours, and number formatting. An SVG that is
// embedded as an image inherits no styles, so each chart includes its own styles and background.

export const card = { width: 760, height: 440 }

/** The plot area. Titles are above it, and series labels to its right. */
export const plot = { left: 66, top: 92, right: 560, bottom: 376 }

/** Colours for light and dark backgrounds, distinguishable with red-green colour blindness. */
const colours: readonly [light: string, dark: string][] = [
  ['#1f6feb', '#6cb0ff'],
  ['#c2560a', '#ffa657'],
  ['#12805c', '#56d4a0'],
  ['#8a3ffc', '#c8a5ff'],
  ['#57606a', '#a5b0bd'],
  ['#b3276b', '#ff8cc0'],
]

const style = `
text{font:13px system-ui,-apple-system,"Segoe UI",Roboto,"Helvetica Neue",Arial,sans-serif;fill:#57606a}
.ground{fill:#fff;stroke:#d8dee4}.title{font-size:18px;font-weight:650;fill:#1f2328}.grid{stroke:#d8dee4;stroke-width:1}
.axis{stroke:#8c959f;stroke-width:1}.line{fill:none;stroke-width:2.5;stroke-linejoin:round;stroke-linecap:round}
.strong{font-weight:600;paint-order:stroke;stroke:#fff;stroke-width:5}.halo{stroke:#fff;stroke-width:2}
${colours.map(([light], index) => `.c${index}{stroke:${light}}.f${index}{fill:${light}}`).join('')}
@media(prefers-color-scheme:dark){text{fill:#9ea7b3}.strong{stroke:#0d1117}.ground{fill:#0d1117;stroke:#30363d}.title{fill:#f0f6fc}.grid{stroke:#262c36}
.axis{stroke:#656c76}.halo{stroke:#0d1117}${colours.map(([, dark], index) => `.c${index}{stroke:${dark}}.f${index}{fill:${dark}}`).join('')}}
`

export interface Heading {
  title: string
  /** The subtitle. There is room for two lines of 100 characters. */
  explain: string
}

export function svg({ title, explain }: Heading, content: readonly string[]): string {
  const { width, height } = card
  const lines = wrapped(explain, 100).map((line, index) => text(line, { x: 24, y: 56 + index * 18 }))
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}" role="img">`,
    `<title>${escaped(title)}</title><desc>${escaped(explain)}</desc><style>${style.replaceAll('\n', '')}</style>`,
    `<rect class="ground" x=".5" y=".5" width="${width - 1}" height="${height - 1}" rx="10"/>`,
    text(title, { x: 24, y: 34, style: 'title' }),
    ...lines,
    ...content,
    '</svg>\n',
  ].join('\n')
}

export interface TextPlace {
  x: number
  y: number
  anchor?: 'middle' | 'end'
  style?: string
}

export function text(words: string, { x, y, anchor, style }: TextPlace): string {
  const anchored = anchor ? ` text-anchor="${anchor}"` : ''
  const styled = style ? ` class="${style}"` : ''
  return `<text x="${short(x)}" y="${short(y)}"${anchored}${styled}>${escaped(words)}</text>`
}

export function line(from: [x: number, y: number], to: [x: number, y: number], style: string): string {
  const [x1, y1] = from.map(short)
  const [x2, y2] = to.map(short)
  return `<line class="${style}" x1="${x1}" y1="${y1}" x2="${x2}" y2="${y2}"/>`
}

/** Rounds a coordinate to a tenth of a pixel, which looks the same and keeps files small. */
export function short(value: number): string {
  return String(Math.round(value * 10) / 10)
}

/** Abbreviates a number: 1,500 → 1.5k, 10,000,000 → 10M. */
export function numeral(value: number): string {
  const units: [number, string][] = [
    [1e9, 'G'],
    [1e6, 'M'],
    [1e3, 'k'],
  ]
  const [size, unit] = units.find(([size]) => Math.abs(value) >= size) ?? [1, '']
  return `${Number((value / size).toPrecision(3))}${unit}`
}

function escaped(words: string): string {
  return words.replaceAll('&', '&amp;').replaceAll('<', '&lt;')
}

function wrapped(words: string, lineLengthMax: number): string[] {
  const lines = ['']
  for (const word of words.split(' ')) {
    if (lines.at(-1)!.length + word.length > lineLengthMax) lines.push('')
    lines.push(`${lines.pop()} ${word}`.trim())
  }
  return lines
}
