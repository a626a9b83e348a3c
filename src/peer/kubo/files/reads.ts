// Reads the file tree. A call sees the state that was current when it began, whatever is written meanwhile.
import { fileOf } from '../../../content/files/read/read.ts'
import type { Block } from '../../../core/block.ts'
import { NodeError } from '../../home/errors.ts'
import { type RpcContext, runAt } from '../paths.ts'
import { entriesAt, fileAt, type Listed } from '../reads.ts'
import { type Stat, statAt } from '../stat.ts'
import { doesNotExist, type Lookup, lookUp, requireFile, type TreePath, typeOf } from './lookup.ts'
import { currentRoot } from './root.ts'

/** Looks a path up in the current tree, which garbage collection keeps until the result is disposed of. */
export function lookUpNow(context: RpcContext, path: TreePath): Promise<Lookup & Disposable> {
  return context.deps.operations.run(context, async (signal) => {
    using stack = new DisposableStack()
    const { cid } = stack.use(await currentRoot(context.deps, { signal }))

    const found = await runAt(inTree(context), cid.toString(), 'ls', (reader, { root }, options) =>
      lookUp({ root, reader, ...options }, path),
    )

    const kept = stack.move()
    return { ...found, [Symbol.dispose]: () => kept.dispose() }
  })
}

export async function statInTree(context: RpcContext, path: TreePath): Promise<Stat> {
  using found = await lookUpNow(context, path)
  return await statAt(inTree(context), entryIn(found).cid.toString())
}

/** The entries of a directory, or else the entry itself. `readsEntries` is as for `entriesAt`. */
export async function* entriesInTree(
  context: RpcContext,
  path: TreePath,
  readsEntries: boolean,
): AsyncGenerator<Listed> {
  using found = await lookUpNow(context, path)
  const entry = entryIn(found)

  if (typeOf(entry) === 'directory') yield* entriesAt(inTree(context), entry.cid.toString(), readsEntries)
  else yield { ...(await statAt(inTree(context), entry.cid.toString())), name: path.at(-1) ?? '' }
}

export async function* fileInTree(
  context: RpcContext,
  path: TreePath,
  range: { offset: number; length: number | undefined },
): AsyncGenerator<Uint8Array> {
  using found = await lookUpNow(context, path)
  const entry = entryIn(found)
  requireFile(entry, path)

  const { sizeBytes } = fileOf(entry)
  if (range.offset > sizeBytes)
    throw new NodeError('REQUEST_INVALID', `offset was past end of file (${range.offset} > ${sizeBytes})`)

  yield* fileAt(inTree(context), entry.cid.toString(), range)
}

function entryIn({ entry }: Lookup): Block {
  if (!entry) throw doesNotExist()
  return entry
}

/** A context for the CIDs of the tree. They are plain content, even if a private folder has the same file. */
function inTree(context: RpcContext): RpcContext {
  // Private folders are ignored for any key ID, even an empty one.
  return { ...context, caller: { ...context.caller, keyId: '' } }
}
