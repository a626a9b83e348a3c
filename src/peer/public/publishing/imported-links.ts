// Keeps `publish` from making private blocks public that an imported CAR only links to (ground/pins/unsent-links.ts).
// It also tells the cluster of such links that were imported while this peer was stopped, or no member.

import type { CID } from 'multiformats/cid'
import { option } from '../../../advice/option.ts'
import { logged } from '../../../base/failures.ts'
import type { Scope } from '../../../base/scope.ts'
import { advise } from '../../../base/suggestions.ts'
import { codecs, keyOfBlock } from '../../../core/block.ts'
import { keyOfNode, walkBlocks } from '../../../core/walk.ts'
import { shareUnsentLinks } from '../../ground/pins/pinning-deps.ts'
import { NodeError } from '../../home/errors.ts'
import type { Online } from '../../node/online.ts'
import type { ServingDeps } from './serving.ts'
import { visitBlocks } from './unpublished.ts'

interface ImportedLinksDeps extends ServingDeps {
  findUnpublished(blocks: readonly CID[], signal: AbortSignal): Promise<CID | undefined>
}

export function shareEarlierImports({ lifecycle, pinning, operations, log }: ServingDeps, scope: Scope): void {
  const attach = ({ components }: Online): (() => void) => {
    const share = (): void => {
      if (!pinning().unsentLinks.hasUnshared) return

      const work = (signal: AbortSignal): Promise<void> => shareUnsentLinks({ ...pinning(), components }, { signal })
      operations.run({}, work).catch(logged(log, 'tell the cluster what imports only link to'))
    }

    share()
    return components.members.onChange(({ view: hasMemberListChanged }) => hasMemberListChanged && share())
  }
  scope.defer(lifecycle.follow(attach))
}

/**
 * An edit of an imported directory keeps its links, so such a block counts under whatever parent, unless the request has
 * `named` its CID. Throws REQUEST_INVALID.
 */
export async function requireNoPrivateLinks(
  deps: ImportedLinksDeps,
  { given, root, named }: { given: string; root: CID; named: CID },
  signal: AbortSignal,
): Promise<void> {
  if (root.code === codecs.raw && root.equals(named)) return

  const targets = await deps.pinning().unsentLinks.read(deps.needOnline().components.records, { signal })
  if (targets.length === 0) return

  const suspects = await withEntries(deps, targets, named, signal)
  const isUnsent = (cid: CID): boolean => suspects.has(keyOfBlock(cid))

  const unsent: CID[] = []
  await visitBlocks(deps, root, (cid) => void (isUnsent(cid) && !cid.equals(named) && unsent.push(cid)), signal)

  const linked: CID[] = []
  for (const link of unsent) await visitBlocks(deps, link, (cid) => void linked.push(cid), signal)

  const block = await deps.findUnpublished(linked, signal)
  if (block)
    throw new NodeError(
      'REQUEST_INVALID',
      advise`'${given}' contains ${block}, which is not public, and which an imported CAR only links to; nothing was published, and ${option('linked')} publishes that too`,
    )
}

/** An edit inside a directory that was not sent replaces it, and keeps its entries. Nothing is fetched. */
async function withEntries(
  deps: ImportedLinksDeps,
  targets: readonly CID[],
  named: CID,
  signal: AbortSignal,
): Promise<Set<string>> {
  const suspects = new Set(targets.map(keyOfBlock))
  const walked = new Set<string>()
  const walking = { ...deps, readable: deps.store }

  const note = (cid: CID): undefined => {
    suspects.add(keyOfBlock(cid))
    walked.add(keyOfNode(cid))
  }
  const skips = (node: CID): boolean => walked.has(keyOfNode(node)) || keyOfNode(node) === keyOfNode(named)

  for (const target of targets) await walkBlocks(walking, target, note, { skips, signal })
  return suspects
}
