// Lists and repairs the copies that this machine keeps although no coordinator manages them: its own pins, and content
// that is no longer pinned but is locked or in custody. kept-copies.ts decides when to do so.
import { CID } from 'multiformats/cid'
import { sentenceOf } from '../../base/errors.ts'
import type { Context } from './context.ts'
import { readManifest } from './groups/manifest.ts'
import { cidOfKey, isGroupKey } from './pin.ts'

interface KeptCopy {
  reason: 'pin' | 'lock' | 'custody'
  /** The key of the pin's or group's record. */
  key: string
  root: string
}

/** Copies by `idOf`. `hasFailed` means that a repair was tried and has failed. */
export type CopiesById = Map<string, KeptCopy & { hasFailed?: true }>

const idOf = ({ reason, key, root }: KeptCopy): string => `${reason} ${key} ${root}`

/** True for a pin that was made here, unless this machine has also had a complete replica of it for the cluster. */
export function isUnmanagedPin({ holdings }: Pick<Context, 'holdings'>, key: string): boolean {
  const { own, replica } = holdings.peek(key)
  return own !== undefined && !replica?.wasHeld
}

/** The unmanaged pins among `keys`, and everything that locks and custody keep. */
export function listCopies(deps: Pick<Context, 'holdings' | 'locks' | 'custody'>, keys: readonly string[]): CopiesById {
  const { locks, custody } = deps

  const all: KeptCopy[] = []
  for (const key of keys) {
    if (isUnmanagedPin(deps, key)) all.push({ reason: 'pin', key, root: cidOfKey(key).toString() })
  }
  for (const [key, { kept }] of locks.groups) {
    for (const { root } of kept) all.push({ reason: 'lock', key, root })
  }
  for (const { key, root } of custody.entries()) all.push({ reason: 'custody', key, root })

  return new Map(all.map((copy) => [idOf(copy), copy]))
}

/** The doubted copies as they are now, without those that have been released since the loss. */
export function withoutReleased(deps: Pick<Context, 'holdings' | 'locks' | 'custody'>, copies: CopiesById): CopiesById {
  const doubted = [...copies.values()]
  const kept = listCopies(
    deps,
    doubted.map(({ key }) => key),
  )

  // Match by key, not by root: a lock's manifest may have been extended or merged, and still lack the same blocks.
  const reasonAndKeyOf = ({ reason, key }: KeptCopy): string => `${reason} ${key}`
  const doubtedKeys = new Set(doubted.map(reasonAndKeyOf))

  const stillKept = new Map<string, KeptCopy>()
  for (const [id, copy] of kept) {
    // An existing entry is reused, because it remembers a failed repair.
    if (doubtedKeys.has(reasonAndKeyOf(copy))) stillKept.set(id, copies.get(id) ?? copy)
  }
  return stillKept
}

/** Fetches the missing blocks of a copy. Returns true if the copy is complete now. */
export async function repairCopy(
  deps: Pick<Context, 'store' | 'fetcher' | 'log'>,
  copy: KeptCopy,
  signal: AbortSignal,
): Promise<boolean> {
  const { store, fetcher, log } = deps
  const root = CID.parse(copy.root)

  try {
    using lease = store.lease(`repair ${root}`)
    await using session = fetcher.session(root, lease, { background: true, signal })

    let wanted = [root]
    if (isGroupKey(copy.key)) {
      const { live } = await readManifest(session, root, { signal })
      wanted = live.map(({ cid }) => cid).filter((cid) => !store.has(cid))
    }

    await session.fetchAll(wanted, { signal })
    return true
  } catch (error) {
    signal.throwIfAborted()
    log.debug(`could not repair the local copy of ${root} (kept for: ${copy.reason}); will retry: ${sentenceOf(error)}`)
    return false
  }
}
