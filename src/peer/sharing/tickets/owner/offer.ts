// What a ticket opens for a guest: a stored link, or the content of a running `send`. reception.ts treats both alike.
// *Attributes* are the modes and times of files, which are not in the blocks.

import type { CID } from 'multiformats/cid'
import type { Paths } from '../../../../api/contents.ts'
import type { Abortable } from '../../../../base/abort.ts'
import { resolvePath } from '../../../../content/files/read/resolve.ts'
import type { BlockReader, BlockStore } from '../../../../core/ports.ts'
import type { StampedAttributes } from '../../../../folders/map/attributes.ts'
import type { AllFolders } from '../../../../folders/registry/all-folders.ts'
import type { ServedStore } from '../../../../network/exchange/loans.ts'
import { attributesOfRef } from '../../../ground/folders/ref-attributes.ts'
import type { Operations } from '../../../ground/in-flight.ts'
import type { Reading } from '../../../ground/reading/reading.ts'
import { NodeError } from '../../../home/errors.ts'
import type { Link } from '../../links/link-table.ts'
import type { Links } from '../../links/links.ts'
import type { SentFile } from '../../links/receiving.ts'
import type { Deliveries } from './deliveries.ts'

export type AttributesAt = (names: readonly string[]) => Promise<StampedAttributes>

export interface Offer extends Pick<Link, 'secret' | 'password' | 'name' | 'isFolder'> {
  /** What a link was made of. */
  given?: () => Pick<Link, 'ref' | 'source'>
  /** True if the content comes from a source that has attributes, such as a folder. */
  hasAttributes: boolean
  /** Runs `work` with a signal that also aborts when the offer ends. */
  whileOpen(options: Abortable, work: (signal: AbortSignal) => Promise<void>): Promise<void>
  root(options: Abortable): Promise<CID>
  /** `reader` fetches what `store` lacks. Both may have other content too. */
  withBlocks(
    root: CID,
    options: Abortable,
    work: (reader: BlockReader, store: ServedStore) => Promise<void>,
  ): Promise<void>
  withAttributes(options: Abortable, work: (attributesAt: AttributesAt) => Promise<void>): Promise<void>
  /** Set for a running `send`. */
  deliveries?: Deliveries | undefined
  unreadable?: Paths | undefined
  /** Set for an upload link, which shows nothing. */
  receive?: ((file: SentFile, options: Abortable) => Promise<unknown>) | undefined
}

export interface LinkOfferDeps {
  links: Pick<Links, 'find' | 'whileOpen' | 'shownBy' | 'placeOf' | 'withholds' | 'restrictionOf' | 'receive'>
  reading: Pick<Reading, 'run'>
  readable: BlockStore
  operations: Operations
  folders: () => AllFolders | undefined
}

const noAttributes: AttributesAt = async () => ({})

/** Undefined unless the secret is that of a link that was made with a ticket. */
export function linkOffer(deps: LinkOfferDeps, secret: string): Offer | undefined {
  const { links, reading, readable, operations } = deps
  const link = links.find(secret)
  if (link?.ticket === undefined) return undefined

  const whileOpen: Offer['whileOpen'] = (options, work) =>
    operations.run(options, (signal) => links.whileOpen(link, { signal }, work))

  const withBlocks: Offer['withBlocks'] = (root, options, work) =>
    reading.run(
      `/ipfs/${root}`,
      'ticket',
      { ...options, resolved: links.placeOf(link, root) },
      (content, { space: privateFolder }) => {
        if (privateFolder?.access === 'none') throw new NodeError('LINK_ENDED', 'this link has ended')

        // The blocks of a private folder are read through its own store.
        return work(content, privateFolder?.store.readable ?? readable)
      },
    )

  return {
    secret,
    password: link.password,
    name: link.name,
    isFolder: link.isFolder,
    // Only a link to a folder has folder IDs.
    hasAttributes: link.source?.folderIds !== undefined,
    given: () => links.find(secret) ?? link,
    whileOpen,
    root: (options) => links.shownBy(link, options),
    withBlocks,
    // Read the link again, because `root` may have followed a rename.
    withAttributes: (options, work) => withFolderAttributes(deps, links.find(secret) ?? link, options, work),
    receive: link.inbox && ((file, options) => links.receive(link, file, options)),
  }
}

/**
 * A link that is fixed to one version must not reveal what its folder has become. So it has attributes only while the
 * folder still has that version.
 */
async function withFolderAttributes(
  { links, reading, folders }: LinkOfferDeps,
  link: Link,
  { signal }: Abortable,
  work: (attributesAt: AttributesAt) => Promise<void>,
): Promise<void> {
  // A link either follows the current content of `ref`, or is fixed to the CID `shown`.
  const { ref, follows, shown } = link
  if (link.source && !link.source.folderIds) return await work(noAttributes)

  let hasBegun = false

  try {
    await reading.run(ref, 'ticket', { signal, restrict: links.restrictionOf(link) }, async (content, resolved) => {
      const isCurrent = follows || (await resolvePath(content, resolved, { signal })).cid.equals(shown)
      let attributesAt: AttributesAt | undefined
      if (isCurrent) attributesAt = await attributesOfRef(folders(), content, { ref, path: resolved.path, signal })

      hasBegun = true
      const permitted = attributesAt ?? noAttributes
      await work((names) => (links.withholds(link, names) ? noAttributes : permitted)(names))
    })
  } catch (error) {
    if (hasBegun) throw error

    // A link keeps its content even if its folder cannot be read.
    await work(noAttributes)
  }
}
