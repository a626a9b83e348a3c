// Renders a JSON or CBOR block as an HTML page: its content as readable JSON (unless it is large or plain CBOR), and a
// list of the CIDs it links to.

import type { Resolved } from '../../content/files/read/resolve.ts'
import { jsonTextOf, linksOf } from '../../content/files/unixfs/links.ts'
import { codecs } from '../../core/block.ts'
import { formatSize } from '../../core/units.ts'
import { gatewayLimits } from './limits.ts'
import { escaped, pageHead } from './page.ts'
import type { Origin } from './request.ts'

const style = `pre{background:var(--card);border-radius:.6rem;font:.85rem/1.5 ui-monospace,monospace;overflow:auto;padding:1rem}
li{font:.85rem/1.8 ui-monospace,monospace;overflow-wrap:anywhere}`

export function dataPage(
  { cid, block }: Pick<Resolved, 'cid' | 'block'>,
  format: string,
  origin: Origin | undefined,
): string {
  const gateway = origin?.site === undefined ? '' : `//${origin.site}`
  const href = `${gateway}/ipfs/${cid}`

  const links = linksOf(block).slice(0, gatewayLimits.dataPageLinks)
  const items = links.map((link) => `<li><a href="${gateway}/ipfs/${link}">${link}</a></li>`).join('\n')
  const linkList = links.length > 0 ? `<p>It links to</p><ul>\n${items}\n</ul>` : ''

  return `${pageHead(`Data ${cid}`, style)}<h1>Data</h1>
<p>${cid}<br>${format}, ${formatSize(block.bytes.byteLength)} · <a href="${href}?format=${format}">Save</a> · <a href="${href}?format=raw">Save as a block</a></p>
${textIn(block)}${linkList}</body></html>
`
}

function textIn(block: Resolved['block']): string {
  if (block.cid.code === codecs.cbor || block.bytes.byteLength > gatewayLimits.dataPageBytes) return ''
  return `<pre>${escaped(jsonTextOf(block))}</pre>`
}
