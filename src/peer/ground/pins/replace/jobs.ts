// The stored forms of the jobs that end pins, which retries.ts keeps until they are done. Later releases must be able
// to read them, so a new field goes at the end and is optional.
import { limits } from '../../../../core/limits.ts'
import { flag, list, maybe, message, row, type TypeOf, text } from '../../../../core/shapes.ts'
import { NodeError } from '../../../home/errors.ts'

const cid = text('CID', limits.recordKeyBytesMax)

/** Ends an old pin in favor of its successor. */
const replacement = row('replacement', {
  old: cid,
  successor: cid,
  /** The old pin's requests before the successor was pinned. Any other request cancels the replacement. */
  requests: list('list of requests', text('request', limits.recordKeyBytesMax), limits.recordValueBytesMax),
  /** The successor's DAG includes the old root. Only then may the old pin end without going to the trash. */
  isContained: flag,
  /** The successor was pinned with `offload`, so this machine does not count as a possible holder. */
  isOffloaded: flag,
  /** The caller used an access key, and so lacks an admin's rights. */
  isByKey: flag,
  /** The ID of the caller's deploy key, whose publication ends with the old pin. */
  deployKey: maybe(text('key', limits.recordKeyBytesMax)),
})
export type Replacement = TypeOf<typeof replacement>

export const replacementRows = message(replacement, {
  refuse: (what) => new NodeError('HOME_INVALID', `the record of a replaced pin has ${what}`),
})

/** A write of a name, after which the name's pin requests must be brought in line with its value. */
const nameWrite = row('write of a name', {
  name: text('name', limits.recordKeyBytesMax),
  /** The content that the name pointed to. A conflict has several. */
  previous: list('list of CIDs', cid, limits.recordValueBytesMax),
  /** The request that the write makes for its content, and the version that it expects. */
  request: maybe(
    row('request', {
      cid,
      tag: text('tag', limits.recordKeyBytesMax),
      version: text('version', limits.recordValueBytesMax),
    }),
  ),
  isOffloaded: flag,
  isByKey: flag,
  /** What the write supersedes ends without going to the trash. */
  skipsTrash: maybe(flag),
})
export type NameWrite = TypeOf<typeof nameWrite>

export const nameWriteRows = message(nameWrite, {
  refuse: (what) => new NodeError('HOME_INVALID', `the record of a name's write has ${what}`),
})
