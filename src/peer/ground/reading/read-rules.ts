// The rules for reading content by REF (reading.ts): how each operation resolves its REF, and what is refused because
// it would reveal a private CID or a secret.
import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import * as ticketAdvice from '../../../advice/tickets.ts'
import type { Abortable } from '../../../base/abort.ts'
import { advise } from '../../../base/suggestions.ts'
import { isPrivateBlock } from '../../../core/block.ts'
import { hasInvite, ticketStart } from '../../../core/input/pasted-message.ts'
import { NodeError } from '../../home/errors.ts'
import type { NameResolvers } from './refs.ts'

/**
 * Operations that use each block as it arrives, so that fetched blocks need only be cached. For other operations, the
 * lease keeps stored blocks until the operation ends.
 */
export const cacheOnlyReads = new Set(['cat', 'ls', 'diff', 'gateway', 'link download'])

/** Operations that would reveal a CID to other machines, and so are refused for content of private folders. */
export const revealingOperations = new Set(['pin add', 'pin rm', 'pin restore', 'status', 'provide'])

/** In these operations a CID means an existing pin, even if a private folder has the same file. */
const existingPinOperations = new Set(['pin rm', 'pin restore', 'status'])

/** Where a REF may be looked up. */
export interface LookupLimits {
  /** A CID is not looked up in private folders. Set for callers that are not authenticated. */
  isAnonymous?: boolean | undefined
  /** No other machine is asked. */
  offline?: boolean | undefined
  /** Restricts what the names in the REF can resolve to. */
  restrict?: ((namers: NameResolvers) => NameResolvers) | undefined
}

export interface KeyLimits {
  /** The caller has an access key. It sees no private folder, and does not get this machine's rights as an admin. */
  isByKey?: boolean | undefined
  /** Whether the key may use the plain folder of this name. Without it, a key may use none. */
  reachesFolder?: ((name: string, options: Abortable) => Promise<boolean>) | undefined
}

export interface ResolveOptions extends Abortable, LookupLimits, KeyLimits {
  /** The result is used for a pin or a link, so a match is refused if an offline member may have a better one. */
  isLasting?: boolean
}

export function refusePrivateBlock(cid: CID): CID {
  if (isPrivateBlock(cid)) throw new NodeError('ACCESS_DENIED', 'private folders are not available through this API')
  return cid
}

/** For the `revealingOperations`. `space` is the private folder that contains the REF's content, if any. */
export function refusePrivateFolder(ref: string, { space }: { space?: unknown }): void {
  if (!space) return

  throw new NodeError(
    'REQUEST_INVALID',
    advise`'${ref}' is in a private folder, which has no pins; '${commands.folderStatus()}' shows its copies, and '${commands.add()}' publishes a file unencrypted`,
  )
}

/** Refuses a ticket or an invite as a REF, because a lookup would show its secret to other machines. */
export function refuseSecrets(ref: string): void {
  if (ref.search(ticketStart) >= 0) throw new NodeError('REQUEST_INVALID', ticketAdvice.onlyForGet)
  if (hasInvite(ref)) throw new NodeError('REQUEST_INVALID', ticketAdvice.notATicket)
}

/** How an operation, named by `reason`, resolves its REF. */
export function resolveOptionsFor(reason: string, options: Omit<ResolveOptions, 'isLasting'>): ResolveOptions {
  const { signal, offline, isByKey, reachesFolder, restrict, isAnonymous } = options
  const isLasting = revealingOperations.has(reason) || reason === 'link'

  // `isAnonymous` makes `resolve` skip the search for a CID in private folders.
  const skipsPrivateFolders = isAnonymous || existingPinOperations.has(reason)

  return { signal, offline, isLasting, isByKey, reachesFolder, restrict, isAnonymous: skipsPrivateFolders }
}
