// `diff`: compares the content of two REFs. Each is resolved and read as it would be alone, with the rights of the
// caller, and what is fetched is only cached. The comparison itself is in src/content/files/read/diff.ts.
import type { Difference } from '../../api/content.ts'
import type { LongOptions } from '../../api/operation.ts'
import type { Abortable } from '../../base/abort.ts'
import { diffTrees, type TreeChange } from '../../content/files/read/diff.ts'
import type { Operations } from '../ground/in-flight.ts'
import { rootOf } from '../ground/reading/content.ts'
import type { KeyOptions, Reading, Resolved } from '../ground/reading/reading.ts'

export function diffRefs(
  { reading, operations }: { reading: Reading; operations: Operations },
  refs: { before: string; after: string },
  options: LongOptions & KeyOptions,
): AsyncGenerator<Difference> {
  const { isByKey, reachesFolder, onProgress } = options

  return operations.stream(options, async function* (signal) {
    const oldRef = await reading.resolve(refs.before, { isByKey, reachesFolder, signal })
    const newRef = await reading.resolve(refs.after, { isByKey, reachesFolder, signal })
    const oldOptions = { signal, onProgress, resolved: besideOther(reading, oldRef, newRef) }
    const newOptions = { signal, onProgress, resolved: besideOther(reading, newRef, oldRef) }

    yield* reading.stream(refs.before, 'diff', oldOptions, (oldContent) =>
      reading.stream(refs.after, 'diff', newOptions, async function* (newContent, _, signal) {
        const before = { reader: oldContent, root: await rootOf(oldContent, oldRef, signal) }
        const after = { reader: newContent, root: await rootOf(newContent, newRef, signal) }
        for await (const change of diffTrees(before, after, { signal })) yield differenceOf(change)
      }),
    )
  })
}

/** Resolves the old version of content that has been resolved as `other`. */
export async function resolveOlder(
  reading: Reading,
  ref: string,
  other: Resolved,
  options: Abortable,
): Promise<Resolved> {
  return besideOther(reading, await reading.resolve(ref, options), other)
}

/**
 * An unknown CID that is compared with a private folder is probably a version of it. It is therefore looked up only in
 * that folder, since a search would reveal it to other machines.
 */
function besideOther(reading: Reading, ref: Resolved, { space }: Resolved): Resolved {
  const isKnown = ref.space !== undefined || ref.isPinned || reading.isHere(ref.root)
  return space && !isKnown ? { ...ref, space } : ref
}

function differenceOf({ names, before, after }: TreeChange): Difference {
  let change: Difference['change'] = 'changed'
  if (!before) change = 'added'
  if (!after) change = 'deleted'

  const { type } = (after ?? before)!
  return {
    path: names.join('/'),
    change,
    type,
    before: before?.cid.toString() ?? null,
    after: after?.cid.toString() ?? null,
  }
}
