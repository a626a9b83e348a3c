// Decides which writes may use the space reserve that ordinary objects leave free. A backup program has to write before
// it can read or delete: restic needs a lock for `restore`, and also a new index for `prune`. Pure.
import type { Change } from './changes.ts'
import { commitLimits } from './limits.ts'

export interface SpaceNeed {
  contentBytes: number
  mayUseReserve: boolean
}

const uncountedBytesIn = (directory: string | undefined): number =>
  directory === 'locks' ? commitLimits.lockBytesMax : 0

/**
 * The space that a batch of changes needs. Small lock files are not counted, so that they can be written even when pins
 * and other folders have used up the reserve.
 */
export function spaceNeedOf(changes: readonly Pick<Change, 'key' | 'content'>[]): SpaceNeed {
  const counted = changes
    .map(({ key, content }) => ({ directory: key.split('/').at(-2), bytes: content?.sizeBytes ?? 0 }))
    .filter(({ directory, bytes }) => bytes > uncountedBytesIn(directory))

  return {
    contentBytes: counted.reduce((sum, { bytes }) => sum + bytes, 0),
    mayUseReserve: counted.every(({ directory }) => directory === 'index'),
  }
}
