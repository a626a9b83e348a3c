// What `potluck get` prints when it has written its files. It is the same for a REF and for a ticket.
import type { Got } from '../../api/content.ts'
import { counted, formatSize, formatTime } from '../../core/units.ts'
import { type Output, oneLine } from '../output.ts'

const sinceAdvice =
  'if this directory is a mirror that was copied, or moved to another disk, repeat with --since OLD instead of ' +
  '--delete, where OLD is the version that it had before'

export async function reportGot(
  output: Output,
  got: Got,
  { isFromSender = false, suggestsSince = false } = {},
): Promise<void> {
  await output.result(got, gotText(got, { isFromSender }))

  if (got.note) output.say(got.note)
  if (got.removed) output.say(`${counted(got.removed, 'file')} removed that the source no longer has`)
  if (got.foreign?.length) output.say(foreignText(got.foreign))
  if (got.foreign?.length && suggestsSince) output.say(sinceAdvice)
  for (const path of got.setAside ?? []) output.say(`your version was kept as ${oneLine(path)}`)
}

function gotText(got: Got, { isFromSender }: { isFromSender: boolean }): string {
  const sources = Object.keys(got.sources).length
  const received = Object.values(got.sources).reduce((sum, bytes) => sum + bytes, 0)
  const part = received < got.size / 2 ? `${formatSize(received)} of it ` : ''
  const source = isFromSender ? 'the sender' : counted(sources, 'peer')
  const from = sources === 0 ? 'already stored on this machine' : `${part}from ${source}`
  const rate = got.seconds > 0 ? `, ${formatSize(got.size / got.seconds)}/s` : ''

  return `${got.path}  ${formatSize(got.size)} in ${formatTime(got.seconds * 1000)}${rate}, ${from}${got.pinned ? ', pinned' : ''}`
}

function foreignText(foreign: readonly string[]): string {
  const shown = foreign.slice(0, 5).map((path) => `\n  ${oneLine(path)}`)
  const more = foreign.length > 5 ? `\n  and ${foreign.length - 5} more` : ''
  return `these files were left alone, since they were changed, or there is no record that a get wrote them here:${shown.join('')}${more}`
}
