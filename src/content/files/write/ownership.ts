// The one decision whether a file in a mirror is potluck's, and so may be deleted or replaced. It is if its content
// equals what potluck last wrote at its path, in a finished or an interrupted run, or what the old version given by the
// user has there. Any other file is the user's. Pure; own-file.ts gathers the evidence.
import type { CID } from 'multiformats/cid'

/** A reason to expect a content at a path. Records of 0.7.0 have only the mark, and interrupted runs only the CID. */
export interface Claim {
  cid?: CID | undefined
  /** The file's fingerprint from when it was known to have that content. */
  mark?: string | undefined
}

export interface Evidence {
  /** The fingerprint of the file or symbolic link now. */
  mark: string
  claims: readonly Claim[]
  /** The contents with which the file has been compared so far. */
  comparisons: readonly { cid: CID; isEqual: boolean }[]
}

export type Ownership = { owner: 'potluck' | 'user' } | { owner: 'unknown'; compareWith: CID }

/** Asks for a comparison only if no fingerprint proves the file unchanged. */
export function decideOwner({ mark, claims, comparisons }: Evidence): Ownership {
  if (claims.some((claim) => claim.mark === mark)) return { owner: 'potluck' }

  const claimed = claims.flatMap(({ cid }) => cid ?? [])
  for (const cid of claimed) {
    const comparison = comparisons.find((compared) => compared.cid.equals(cid))
    if (!comparison) return { owner: 'unknown', compareWith: cid }
    if (comparison.isEqual) return { owner: 'potluck' }
  }

  return { owner: 'user' }
}
