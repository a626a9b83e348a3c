// Commits the merge of the file trees that have met at a `join`, without waiting for the next write, so that the tree's
// name is a REF again. The calls of `files` do not depend on this: they merge what they read (root.ts).

import { backOffMs } from '../../../base/backoff.ts'
import { sleep } from '../../../base/clock.ts'
import { logged } from '../../../base/failures.ts'
import { fileTreeName, keyOf } from '../../../content/records/name-keys.ts'
import { targetsOf } from '../../../content/records/name-targets.ts'
import { may } from '../../../core/rights.ts'
import type { Online } from '../../node/online.ts'
import type { RpcDeps } from '../deps.ts'
import { fileTreeLimits } from '../limits.ts'
import type { FileTree } from './file-tree.ts'

/** Returns a function that stops it. */
export function mergeJoinedTrees(
  rpc: { deps: RpcDeps; fileTree(): Promise<FileTree> },
  { components }: Online,
): () => void {
  const { store, clock, log } = rpc.deps
  const { records, names, ledger, members } = components
  const stopped = new AbortController()
  const { signal } = stopped
  let isMerging = false

  // A member that writes fetches the whole tree, so this is left to those that have a part of it.
  const isDue = (): boolean => {
    const roots = targetsOf(names.peek(fileTreeName))
    return roots.length > 1 && roots.some((root) => store.pins.get(root)) && may(ledger, members.self, 'writeRecords')
  }
  const commit = async (): Promise<void> =>
    await (await rpc.fileTree()).apply(async ({ root }) => root, { isByKey: false, signal })

  const merge = async (): Promise<void> => {
    for (let attempt = 1; attempt <= fileTreeLimits.mergeAttemptsMax; attempt++) {
      // The voters of the name are still changing directly after a join.
      await sleep(clock, backOffMs(attempt, fileTreeLimits.mergeRetry), signal)
      if (!isDue()) return

      await commit().catch(logged(log, 'merge the file trees', signal))
    }
  }

  const unfollow = records.follow(keyOf(fileTreeName), ({ siblings }) => {
    if (siblings.length < 2 || isMerging) return

    isMerging = true
    void merge()
      .catch(logged(log, 'merge the file trees', signal))
      .finally(() => {
        isMerging = false
      })
  })

  return () => {
    unfollow()
    stopped.abort()
  }
}
