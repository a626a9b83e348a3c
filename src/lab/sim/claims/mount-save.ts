// Saves a file as a mount would, but without the kernel or staging files.
// The claims workload uses it for the writes of a machine that has the folder open without a directory.
import { Block, codecs } from '../../../core/block.ts'
import { commitChanges } from '../../../peer/mounts/commit.ts'
import { lookUp } from '../../../peer/mounts/tree.ts'
import type { PeerProgram } from '../peer/program.ts'

const arbitraryTimeMs = 1e12

/** Does what a mount does when a file is closed: stores its bytes, and commits them over the path's present version. */
export function saveInMount(
  program: PeerProgram,
  folderName: string,
  path: string,
  bytes: Uint8Array,
): Promise<unknown> {
  const block = Block.of(codecs.raw, bytes)
  const stored = { cid: `${block.cid}`, sizeBytes: bytes.length, dagBytes: bytes.length }

  return program.call((_, { signal }) =>
    program.online.folders!.write(folderName, signal, async (folder) => {
      using lease = folder.store.lease('changes of a mount')
      await using writer = folder.store.writer(lease)
      await writer.put(block)
      await writer.flush({ signal })

      const { nodes, state } = folder.state
      const { entries } = await lookUp({ nodes, state, isFrozen: false }, path)
      const fileName = path.split('/').at(-1)
      const existing = entries.find(([entryName]) => entryName === fileName)?.[1]
      const before = existing?.tag ?? null
      await commitChanges(
        folder,
        [{ path, before, now: { type: 'file', mode: 0o644, mtimeMs: arbitraryTimeMs, stored } }],
        signal,
      )
    }),
  )
}
