// Stores the text of a denylist as content, and checks it. Members then fetch and read the same file.
import type { CID } from 'multiformats/cid'
import { option } from '../../../advice/option.ts'
import type { Abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import type { Clock } from '../../../base/clock.ts'
import { advise } from '../../../base/suggestions.ts'
import { addStream } from '../../../content/files/add/add.ts'
import { readFile } from '../../../content/files/read/read.ts'
import { unixfsV1 } from '../../../content/files/unixfs/profiles.ts'
import { quoted } from '../../../core/input/text.ts'
import type { BlockStore, Lease } from '../../../core/ports.ts'
import { counted, formatSize } from '../../../core/units.ts'
import { NodeError } from '../../home/errors.ts'
import { invalidList, type ListLine, parseList } from '../../node/deny/format.ts'
import { denyLimits } from '../../node/deny/limits.ts'

interface ImportDeps {
  store: BlockStore
  lease: Lease
  clock: Clock
}

/** `skipped` describes the lines that are not rules. Throws REQUEST_INVALID. */
export async function storeList(
  { store, lease, clock }: ImportDeps,
  text: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  { skipInvalid, signal }: Abortable & { skipInvalid: boolean },
): Promise<{ cid: CID; rules: number; skipped: string | undefined }> {
  await using writer = store.writer(lease)
  const { cid } = await addStream({ writer }, withinLimit(text), { profile: unixfsV1, signal })
  await writer.flush({ signal })

  const breaks = new Breaks(clock)
  let rules = 0
  let invalid = 0
  let firstInvalid: ListLine | undefined
  for await (const lines of parseList(readFile(store, cid, { signal, isPassing: true }))) {
    const others = lines.filter(({ rule }) => !rule)
    rules += lines.length - others.length
    invalid += others.length
    firstInvalid ??= others[0]

    if (firstInvalid && !skipInvalid) throw notARule(firstInvalid)
    if (rules > denyLimits.listRulesMax) throw invalidList(`it has over ${denyLimits.listRulesMax} rules`)
    await breaks.due({ signal })
  }

  const skipped =
    firstInvalid && `left out ${counted(invalid, 'invalid line')}, beginning with ${describeLine(firstInvalid)}`
  return { cid, rules, skipped }
}

export function describeLine({ number, text }: ListLine): string {
  return `line ${number}: ${quoted(text.replace(/\p{Cc}/gu, '\ufffd'))}`
}

function notARule(line: ListLine): NodeError {
  const hint = /[\p{Cc}\ufffd]/u.test(line.text.replaceAll('\t', ' '))
    ? 'save the list as plain text in UTF-8'
    : advise`a space in a path must be %20, and ${option('skipInvalid', '--skip-invalid')} leaves such lines out`
  return new NodeError(
    'REQUEST_INVALID',
    advise`nothing was imported, because there is no rule in ${describeLine(line)}; ${hint}`,
  )
}

async function* withinLimit(text: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let sizeBytes = 0
  for await (const bytes of text) {
    sizeBytes += bytes.byteLength
    if (sizeBytes > denyLimits.listBytesMax)
      throw invalidList(`it is larger than ${formatSize(denyLimits.listBytesMax)}`)
    yield bytes
  }
}
