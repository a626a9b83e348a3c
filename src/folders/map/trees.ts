// A state has two trees of rows: the files, and the bucket tree with S3's own data. Code that keeps, fetches or expires
// rows must cover both.
import { CID } from 'multiformats/cid'
import type { State } from './types.ts'

/** The identity CID of empty content, which needs no stored block. */
export const noBytes: CID = CID.parse('bafkqaaa')

export const trees = ['top', 'bucket'] as const

/** The earliest time at which a kept version in either tree was replaced or deleted; infinite if there is none. */
export function oldestEndMs(state: State): number {
  return Math.min(...trees.map((tree) => state[tree]?.oldestMs ?? Number.POSITIVE_INFINITY))
}

/** The state with this bucket tree, or without one. */
export function withBucket({ bucket: _, ...state }: State, bucket: State['bucket']): State {
  return bucket ? { ...state, bucket } : state
}
