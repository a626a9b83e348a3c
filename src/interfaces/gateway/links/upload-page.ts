// The page of an upload link. Its form works without scripts. With them it uses the upload queue of the peer's own
// page, whose modules are served below the link, because a proxy or a hub forwards nothing else.
import { givenSize } from '../../../core/units.ts'
import type { Link } from '../../../peer/sharing/links/link-table.ts'
import { readPageFile } from '../../http/page-files.ts'
import type { Reply } from '../reply.ts'
import { cardPage, policyWith } from './layout.ts'
import { common, noteOf, page } from './replies.ts'

const controls = [
  '<form method="post" action="./" enctype="multipart/form-data">',
  '<input type="file" name="file" aria-label="Files" multiple required><button>Send</button></form>',
  '<label class="whole" hidden>Or choose a whole folder<input type="file" webkitdirectory></label>',
  '<section class="sent" aria-label="Uploads" hidden><p role="status"></p>',
  '<progress max="1" aria-label="Uploaded"></progress><p class="amount"></p>',
  '<p class="interrupted" aria-live="polite"></p><p class="skipped"></p><p class="wrong" role="alert"></p>',
  '<details><summary>Which files</summary><ul tabindex="0" aria-label="Files that were not sent"></ul></details>',
  '<button class="retry">Try again</button><button class="stop quiet">Stop</button>',
  '<p class="picker"></p><p class="originals"></p></section>',
  '<script type="module" src="page/upload/guest.js"></script>',
].join('')

const invitation = 'Choose files or a folder, or drop them here. Others who have this link cannot see them.'

export const roomOf = ({ inbox }: Link): number => inbox!.maxBytes - inbox!.bytes

export function formPage(status: number, { link, nowMs }: { link: Link; nowMs: number }, text = invitation): Reply {
  const title = link.name ? `Send files to ${link.name}` : 'Send files'
  const more = `<p class="room" data-bytes="${roomOf(link)}">${roomText(link)}</p>${controls}`

  const reply = page(status, cardPage({ sign: 'upload', title, text, more, note: noteOf(link, nowMs) }))
  return { ...reply, headers: { ...reply.headers, 'content-security-policy': policyWith("'self'") } }
}

export function roomText(link: Link): string {
  return roomOf(link) > 0 ? `There is room for ${givenSize(roomOf(link))}.` : 'This link is full.'
}

/** The module at this path below a link; undefined if the page has no such module. */
export async function moduleReply(names: readonly string[]): Promise<Reply | undefined> {
  const [, path] = /^page\/((?:upload\/[\w-]+|clock|group-by|words)\.js)$/.exec(names.join('/')) ?? []
  const file = path && (await readPageFile(path))
  if (!file) return undefined

  return { status: 200, headers: { ...common, 'content-type': file.type }, body: file.bytes }
}
