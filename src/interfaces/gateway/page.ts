// The style sheet, HTML head and escaping that the gateway's pages share. Their Content-Security-Policy forbids
// scripts, resources from other origins, and framing.

export const pagePolicy =
  "default-src 'none'; style-src 'unsafe-inline'; img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

const style = `:root{color-scheme:light dark;--back:#fff;--card:#f4f5f7;--text:#1b1f27;--soft:#626b7a;--line:#e3e6eb;--link:#1d4ed8}
@media(prefers-color-scheme:dark){:root{--back:#14171c;--card:#1f242c;--text:#e8eaee;--soft:#9aa4b2;--line:#2c323c;--link:#93b4ff}}
*{box-sizing:border-box}
body{background:var(--back);color:var(--text);font:16px/1.45 system-ui,sans-serif;margin:0 auto;max-width:62rem;padding:1.25rem 1rem 3rem}
h1{font-size:1.4rem;line-height:1.25;margin:0 0 .25rem;overflow-wrap:anywhere}
p{color:var(--soft);font-size:.85rem;margin:0 0 1rem;overflow-wrap:anywhere}
a{color:var(--link);text-decoration:none}a:hover{text-decoration:underline}`

/** The HTML up to `<body>`. `title` is escaped here, and `more` is additional CSS. */
export function pageHead(title: string, more: string): string {
  return `<!doctype html><html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>${escaped(title)}</title><style>${style}
${more}</style></head><body>`
}

/** Escapes a name for HTML. Bidirectional control characters are made visible, because they can disguise a name. */
export function escaped(text: string): string {
  const visible = text.replace(
    /[\u202a-\u202e\u2066-\u2069\p{Cs}]/gu,
    (control) => `\\u${control.charCodeAt(0).toString(16)}`,
  )
  return escapedContent(visible)
}

/** Escapes a file's content for HTML, leaving bidirectional control characters in effect. */
export function escapedContent(text: string): string {
  return text.toWellFormed().replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`)
}
