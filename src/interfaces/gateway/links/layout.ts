// The style sheet, icons and HTML frame that all link pages share. They adapt to the screen size and to dark mode. The
// Content-Security-Policy allows only our style sheet and script, by hash, so shared content cannot run or load
// anything.
import { createHash } from 'node:crypto'
import { escaped } from '../page.ts'
import { script } from './script.ts'

/**
 * A gallery is split into lists of this many tiles, which the browser lays out only near the viewport. Must be
 * divisible by every column count (3, 4 and 6).
 */
export const tilesInGroup = 120

const picture =
  '<rect x="3" y="4" width="18" height="16" rx="2.5"/><circle cx="9" cy="10" r="1.75"/><path d="m4 18 5.5-4.5 3 2.5 3.5-4 5 5"/>'
const film = '<rect x="3" y="5" width="18" height="14" rx="2.5"/><path d="m10.5 9 4.5 3-4.5 3z"/>'

/** An icon for the style sheet, so that thousands of tiles need not repeat it. */
const mask = (drawing: string): string =>
  `url('data:image/svg+xml,<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 24 24" fill="none" stroke="black" stroke-width="1.5" stroke-linejoin="round">${drawing}</svg>')`

const style = `
:root{color-scheme:light dark;--back:#f6f5f2;--card:#fff;--ink:#1c1b19;--soft:#6f6b64;--line:#1c1b1917;--accent:#b4451f;--on:#fff;--shade:0 1px 2px #0000000d,0 8px 24px -12px #00000026}
@media(prefers-color-scheme:dark){:root{--back:#141311;--card:#1f1d1a;--ink:#f1eee8;--soft:#a19b91;--line:#f1eee81a;--accent:#f0875c;--on:#1c1109;--shade:0 0 0 1px #f1eee80f}}
@view-transition{navigation:auto}
@media(prefers-reduced-motion){@view-transition{navigation:none}}
*{box-sizing:border-box;margin:0}
html{-webkit-text-size-adjust:100%}
body{background:var(--back);color:var(--ink);display:flex;flex-direction:column;font:16px/1.5 system-ui,-apple-system,"Segoe UI",Roboto,sans-serif;min-height:100dvh;padding:0 max(1.25rem,env(safe-area-inset-left))}
header,main,footer{margin:0 auto;max-width:72rem;width:100%}
a{color:inherit;text-decoration:none}
:focus-visible{border-radius:.5rem;outline:3px solid var(--accent);outline-offset:2px}
svg{display:block;fill:none;height:1.25em;stroke:currentColor;stroke-linecap:round;stroke-linejoin:round;stroke-width:1.75;width:1.25em}
header{align-items:end;display:flex;flex-wrap:wrap;gap:1rem 2rem;justify-content:space-between;padding:clamp(1.5rem,5vw,3.5rem) 0 clamp(1.25rem,3vw,2rem)}
header>:first-child{flex:1 1 18rem;min-width:0}
h1{font-size:clamp(1.5rem,4.5vw,2.375rem);font-weight:650;letter-spacing:-.02em;line-height:1.15;overflow-wrap:anywhere;text-wrap:balance}
.soft{color:var(--soft);font-size:.9375rem;margin-top:.375rem}
nav{color:var(--soft);display:flex;flex-wrap:wrap;font-size:.9375rem;gap:.125rem .5rem;margin-bottom:.5rem}
nav a{max-width:16rem;overflow:hidden;text-overflow:ellipsis;white-space:nowrap}
nav a:hover{color:var(--ink)}
nav a:first-child::before{content:"‹";margin-right:.375rem}
nav a+a::before{content:"/";margin-right:.5rem;opacity:.5}
.button,button{align-items:center;background:var(--accent);border:0;border-radius:.75rem;color:var(--on);cursor:pointer;display:inline-flex;font:inherit;font-weight:600;gap:.5rem;justify-content:center;min-height:2.875rem;padding:.5rem 1.125rem;white-space:nowrap}
.button:hover,button:hover{filter:brightness(1.08)}
.quiet{background:var(--card);box-shadow:var(--shade);color:var(--ink)}
.buttons{display:flex;flex-wrap:wrap;gap:.625rem}
ul{list-style:none;padding:0}
ul+ul{margin-top:clamp(1.25rem,3vw,2rem)}
.gallery{--columns:3;--gap:clamp(3px,.6vw,.5rem);container-type:inline-size;display:grid;gap:var(--gap);margin-inline:-1rem}
@media(min-width:36rem){.gallery{--columns:4;margin-inline:0}}@media(min-width:56rem){.gallery{--columns:6}}
ul+.gallery,.gallery+ul{margin-top:clamp(1.25rem,3vw,2rem)}
.pictures{display:grid;gap:var(--gap);grid-template-columns:repeat(var(--columns),minmax(0,1fr));margin:0}
.pictures:not(:last-child){content-visibility:auto;height:calc((100cqw + var(--gap))/var(--columns)*${tilesInGroup}/var(--columns) - var(--gap))}
.pictures li{aspect-ratio:1;background:var(--line);border-radius:clamp(4px,.8vw,.625rem);overflow:hidden;position:relative}
.pictures a{align-content:center;display:grid;font-size:.8125rem;gap:.375rem;inset:0;justify-items:center;line-height:1.3;padding:.5rem;position:absolute;text-align:center}
.pictures a::before{background:var(--soft);content:"";height:1.875rem;mask:${mask(picture)} 0/100%;width:1.875rem}
.pictures .film::before{mask-image:${mask(film)}}
.pictures bdi{max-height:2.6em;overflow:hidden;overflow-wrap:anywhere}
.pictures img{height:100%;inset:0;object-fit:cover;position:absolute;transition:transform .4s;width:100%}
.pictures a:hover img{transform:scale(1.04)}
.pictures li:has(:focus-visible)::after{border:3px solid var(--accent);border-radius:inherit;content:"";inset:0;pointer-events:none;position:absolute}
@media(scripting:enabled){.pictures :is(.pending,.loading,.loaded) bdi{opacity:0}.pictures :is(.pending,.loading,.loaded)::before{display:none}}
.files{background:var(--card);border-radius:1rem;box-shadow:var(--shade);overflow:hidden}
.files li+li{border-top:1px solid var(--line)}
.files a{align-items:center;display:grid;gap:.875rem;grid-template-columns:auto 1fr auto;min-height:3.5rem;outline-offset:-3px;padding:.625rem 1.125rem}
.files a:hover{background:var(--line)}
.files svg{color:var(--accent);height:1.5rem;width:1.5rem}
.files b{font-weight:500;overflow-wrap:anywhere}
.files small{color:var(--soft);font-size:.875rem;font-variant-numeric:tabular-nums;white-space:nowrap}
main{flex:1}
html:has(.step){overscroll-behavior-x:none}
.show{align-items:center;display:flex;flex:1;justify-content:center;padding-bottom:.5rem;position:relative}
.show>img,.show>video{border-radius:.75rem;display:block;max-height:calc(100dvh - 16rem);max-width:100%;min-height:0}
.show>img{background:repeating-conic-gradient(#8881 0 25%,#0000 0 50%) 0/1.5rem 1.5rem}
.show>video{background:#000;width:min(100%,72rem)}
.show>iframe{background:#fff;border:0;border-radius:.75rem;box-shadow:var(--shade);color-scheme:light;height:calc(100dvh - 16rem);min-height:24rem;width:100%}
.show>.card{margin:0}
.show>pre{align-self:start}
pre{background:var(--card);border-radius:1rem;box-shadow:var(--shade);font:.875rem/1.65 ui-monospace,SFMono-Regular,Menlo,Consolas,monospace;overflow-wrap:anywhere;padding:clamp(1.125rem,4vw,2.5rem);tab-size:4;white-space:pre-wrap;width:100%}
.step{align-items:center;background:var(--card);border-radius:50%;box-shadow:var(--shade);display:flex;height:2.875rem;justify-content:center;opacity:.92;position:absolute;top:calc(50% - 1.5rem);width:2.875rem}
.step[rel=prev]{left:-.375rem}.step[rel=next]{right:-.375rem}
.card{background:var(--card);border-radius:1.25rem;box-shadow:var(--shade);display:grid;gap:1rem;justify-items:center;margin:auto;max-width:27rem;padding:clamp(2rem,8vw,3rem) clamp(1.25rem,6vw,2.5rem);text-align:center;width:100%}
.card>svg{background:color-mix(in srgb,var(--accent) 12%,transparent);border-radius:1.25rem;color:var(--accent);height:4.5rem;padding:1.25rem;width:4.5rem}
.card h1{font-size:1.375rem}.card p{color:var(--soft);overflow-wrap:anywhere;text-wrap:balance}
.card audio{width:100%}
.alone{display:grid;flex:1;padding:2rem 0}
form{display:grid;gap:.75rem;width:100%}
input{background:var(--back);border:1px solid var(--line);border-radius:.75rem;color:inherit;font:inherit;min-height:2.875rem;padding:.5rem 1rem;width:100%}
.sent{font-size:.875rem;overflow-wrap:anywhere;text-align:start;width:100%}
.wrong{color:var(--accent)!important;font-weight:600}
footer{color:var(--soft);font-size:.8125rem;padding:2rem 0 1.5rem;text-align:center}
@media(max-width:40rem){.show>img,.show>video{border-radius:0;flex:none;max-height:calc(100dvh - 13rem);max-width:100vw}.show>video{width:100vw}header .buttons{width:100%}header .button{flex:1}.one{align-items:center;flex-wrap:nowrap}.one>:first-child{flex-basis:0}.one .buttons{flex-wrap:nowrap;width:auto}.one .button{border-radius:50%;padding:0;width:2.875rem}.one .button span{display:none}}`.replaceAll(
  '\n',
  '',
)

const hashOf = (text: string) => `'sha256-${createHash('sha256').update(text).digest('base64')}'`

export const pagePolicy = [
  "default-src 'none'",
  `style-src ${hashOf(style)}`,
  `script-src ${hashOf(script)}`,
  "img-src 'self' data:",
  "media-src 'self'",
  "frame-src 'self'",
  "connect-src 'self'",
  "form-action 'self'",
  "base-uri 'none'",
  "frame-ancestors 'none'",
].join('; ')

const sign = (drawing: string) => `<svg viewBox="0 0 24 24" aria-hidden="true">${drawing}</svg>`

export const icons = {
  archive: sign('<path d="M4 8v11h16V8M3 4h18v4H3zM10 12h4"/>'),
  back: sign('<path d="m14.5 5-7 7 7 7"/>'),
  download: sign('<path d="M12 4v11m-5-5 5 5 5-5M5 20h14"/>'),
  ended: sign('<circle cx="12" cy="12" r="9"/><path d="M12 7v5l3.5 2"/>'),
  file: sign('<path d="M6 3h8l5 5v13H6zM14 3v5h5"/>'),
  film: sign(film),
  folder: sign(
    '<path d="M3 6.5A1.5 1.5 0 0 1 4.5 5H9l2.5 2.5h8A1.5 1.5 0 0 1 21 9v9a1.5 1.5 0 0 1-1.5 1.5h-15A1.5 1.5 0 0 1 3 18z"/>',
  ),
  locked: sign('<rect x="5" y="11" width="14" height="9.5" rx="2.5"/><path d="M8 11V7.5a4 4 0 0 1 8 0V11"/>'),
  next: sign('<path d="m9.5 5 7 7-7 7"/>'),
  open: sign('<path d="M14 4h6v6m0-6-9 9M18 14v6H4V6h6"/>'),
  picture: sign(picture),
  sound: sign('<path d="M9 18V6l10-2v12"/><circle cx="6.5" cy="18" r="2.5"/><circle cx="16.5" cy="16" r="2.5"/>'),
  text: sign('<path d="M6 3h8l5 5v13H6zM14 3v5h5M9 13h7M9 16.5h5"/>'),
  upload: sign('<path d="M12 16V5m-5 5 5-5 5 5M5 20h14"/>'),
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
  const said = text === '' ? '' : `<p>${escaped(text)}</p>`
  return `${pageBegin(title)}<main class="alone"><div class="card">${icons[sign]}<h1>${escaped(title)}</h1>${said}${more}</div></main>${pageEnd(note)}`
}
