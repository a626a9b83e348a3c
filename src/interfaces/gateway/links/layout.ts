// The icons and HTML frame that all link pages share. The Content-Security-Policy allows only our style sheet and
// script, by hash, so shared content cannot run or load anything.
import { createHash } from 'node:crypto'
import { escaped } from '../page.ts'
import { script } from './script.ts'
import { film, picture, style } from './style.ts'

const hashOf = (text: string) => `'sha256-${createHash('sha256').update(text).digest('base64')}'`

/** `scripts` is the source of the scripts that a page may run besides the one that all have. */
export const policyWith = (scripts: string): string =>
  [
    "default-src 'none'",
    `style-src ${hashOf(style)}`,
    `script-src ${hashOf(script)} ${scripts}`.trim(),
    "img-src 'self' data:",
    "media-src 'self'",
    "frame-src 'self'",
    "connect-src 'self'",
    "form-action 'self'",
    "base-uri 'none'",
    "frame-ancestors 'none'",
  ].join('; ')

export const pagePolicy = policyWith('')

const svgIcon = (drawing: string) => `<svg viewBox="0 0 24 24" aria-hidden="true">${drawing}</svg>`

export const icons = {
  archive: svgIcon('<path d="M4 8v11h16V8M3 4h18v4H3zM10 12h4"/>'),
  back: svgIcon('<path d="m14.5 5-7 7 7 7"/>'),
  download: svgIcon('<path d="M12 4v11m-5-5 5 5 5-5M5 20h14"/>'),
  ended: svgIcon('<circle cx="12" cy="12" r="9"/><path d="M12 7v5l3.5 2"/>'),
  file: svgIcon('<path d="M6 3h8l5 5v13H6zM14 3v5h5"/>'),
  film: svgIcon(film),
  folder: svgIcon(
    '<path d="M3 6.5A1.5 1.5 0 0 1 4.5 5H9l2.5 2.5h8A1.5 1.5 0 0 1 21 9v9a1.5 1.5 0 0 1-1.5 1.5h-15A1.5 1.5 0 0 1 3 18z"/>',
  ),
  locked: svgIcon('<rect x="5" y="11" width="14" height="9.5" rx="2.5"/><path d="M8 11V7.5a4 4 0 0 1 8 0V11"/>'),
  next: svgIcon('<path d="m9.5 5 7 7-7 7"/>'),
  open: svgIcon('<path d="M14 4h6v6m0-6-9 9M18 14v6H4V6h6"/>'),
  picture: svgIcon(picture),
  sound: svgIcon('<path d="M9 18V6l10-2v12"/><circle cx="6.5" cy="18" r="2.5"/><circle cx="16.5" cy="16" r="2.5"/>'),
  text: svgIcon('<path d="M6 3h8l5 5v13H6zM14 3v5h5M9 13h7M9 16.5h5"/>'),
  upload: svgIcon('<path d="M12 16V5m-5 5 5-5 5 5M5 20h14"/>'),
} as const

export type Icon = keyof typeof icons

/** The HTML up to `<body>`. `title` is untrusted, and is escaped here. */
export function pageBegin(title: string): string {
  return `<!doctype html><html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width,initial-scale=1,viewport-fit=cover"><meta name="robots" content="noindex"><link rel="icon" href="data:,"><title>${escaped(title)}</title><style>${style}</style></head><body>`
}

/** The footer and the script. `note` is escaped here. */
export function pageEnd(note = ''): string {
  return `<footer>${escaped(note)}</footer><script>${script}</script></body></html>\n`
}

interface Card {
  sign: Icon
  title: string
  text: string
  /** HTML shown below the text. It is not escaped. */
  more?: string
  note?: string
}

/** A page with a single message in a centered card. */
export function cardPage({ sign, title, text, more = '', note }: Card): string {
  const paragraph = text === '' ? '' : `<p>${escaped(text)}</p>`
  return `${pageBegin(title)}<main class="alone"><div class="card">${icons[sign]}<h1>${escaped(title)}</h1>${paragraph}${more}</div></main>${pageEnd(note)}`
}
